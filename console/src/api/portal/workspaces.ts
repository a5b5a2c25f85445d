import { useDebouncedValue } from '@mantine/hooks'
import { get, query } from '../client'
import type { GetDiagramResponseJson } from '../gen/pemba/portal/v1/diagrams_pb'
import type { GetWorkspaceResponseJson, ListAccessResponseJson, ListWorkspacesResponseJson, PreviewWorkspaceResponseJson, SearchCandidatesResponseJson } from '../gen/pemba/portal/v1/workspaces_pb'
import { path, useRead } from './lists'

const maxSearch = 200 // bytes

export const useWorkspace = (id: string, enabled = true) =>
  useRead<GetWorkspaceResponseJson>(['workspace', id], path('workspaces', id), enabled)

/** useNamesakes gives the workspaces of a subscription that have a name which is being typed, as far as the user may see them. */
export function useNamesakes(subscription: string, typed: string) {
  const name = typed.trim().toLowerCase()
  const [search] = useDebouncedValue(name, 300)
  const at = path('subscriptions', subscription, 'workspaces') + query({ search })
  const found = useRead<ListWorkspacesResponseJson>(['namesakes', subscription, search], at, search !== '' && new Blob([search]).size <= maxSearch)
  return found.data?.workspaces?.filter((w) => w.name?.toLowerCase() === name) ?? []
}

export const useAccess = (id: string) =>
  useRead<ListAccessResponseJson>(['access', id], path('workspaces', id, 'access'))

export const useDeletion = (id: string, enabled: boolean) =>
  useRead<PreviewWorkspaceResponseJson>(['deletion', id], path('workspaces', id, 'delete'), enabled)

export const searchCandidates = (id: string, search: string, signal: AbortSignal) =>
  get<SearchCandidatesResponseJson>(path('workspaces', id, 'candidates') + query({ search, limit: 20 }), { signal })

export const useDiagram = (id: string) =>
  useRead<GetDiagramResponseJson>(['diagram', id], path('diagrams', id))
