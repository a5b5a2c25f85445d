import type { GetPoliciesResponseJson, ListAuthenticatorsResponseJson, ListClientsResponseJson, ListDomainsResponseJson } from '../gen/pemba/portal/v1/settings_pb'
import type { GetMailResponseJson } from '../gen/pemba/portal/v1/mail_pb'
import type { ListScimTokensResponseJson } from '../gen/pemba/portal/v1/scim_pb'
import { path, useRead } from './lists'

export const usePolicies = () =>
  useRead<GetPoliciesResponseJson>(['policies'], path('policies'))

export const useAuthenticators = (enabled = true) =>
  useRead<ListAuthenticatorsResponseJson>(['authenticators'], path('authenticators'), enabled)

export const useScimTokens = () =>
  useRead<ListScimTokensResponseJson>(['scim-tokens'], path('scim-tokens'))

export const useMail = () =>
  useRead<GetMailResponseJson>(['mail'], path('mail'))

export const useDomains = () =>
  useRead<ListDomainsResponseJson>(['domains'], path('domains'))

export const useClients = () =>
  useRead<ListClientsResponseJson>(['clients'], path('clients'))
