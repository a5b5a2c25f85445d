import { query } from '../client'
import type { ListMyFactorsResponseJson } from '../gen/pemba/portal/v1/factors_pb'
import type { GetFirstRunResponseJson, GetMeResponseJson, ListMyTokensResponseJson, ListSessionsResponseJson } from '../gen/pemba/portal/v1/session_pb'
import { path, useRead } from './lists'

export const useMySelf = () =>
  useRead<GetMeResponseJson>(['myself'], path('me'))

export const useMySessions = () =>
  useRead<ListSessionsResponseJson>(['my-sessions'], path('me', 'sessions'))

export const useMyFactors = () =>
  useRead<ListMyFactorsResponseJson>(['my-factors'], path('me', 'factors'))

export const useMyTokens = () =>
  useRead<ListMyTokensResponseJson>(['my-tokens'], path('me', 'tokens'))

/** useFirstRun tells whether the installation waits for its first company, and otherwise what a sign-in is for. */
export const useFirstRun = (returnTo?: string) => useRead<GetFirstRunResponseJson>(['first-run', returnTo], path('first-run') + query({ returnTo }))
