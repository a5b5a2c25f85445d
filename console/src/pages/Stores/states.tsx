// What the pages show besides their data.
import type { ReactNode } from 'react'
import { Code } from '@mantine/core'
import { isApiError, takesAway } from '../../api/errors'
import type { Pages } from '../../api/stores'
import { Coded } from '../../components/Coded'
import { DataTable } from '../../components/DataTable'
import type { Props } from '../../components/DataTable/types'
import { Empty } from '../../components/Empty'
import { Refused } from '../../components/Failure'
import { Loading } from '../../components/Loading'
import { texts } from '../../lib/texts'

const t = texts.stores

/** Failed says why a query failed, if it did. */
export function Failed({ query, what }: { query: { error: unknown; refetch: () => unknown }; what: string }) {
  if (!query.error) return null
  if (isApiError(query.error, 'UNIMPLEMENTED')) return <Empty kind="nothing" title={t.off}><Coded>{t.offHint}</Coded></Empty>
  return <Refused error={query.error} what={what} permission={texts.workbench.permission} retry={query.refetch} />
}

/** Rows is a list in each of its states. If a later page fails, the earlier ones stay below the error. */
export function Rows<T extends object>({ list, what, empty, ...table }: Props<T> & { list: Omit<Pages<unknown>, 'rows'>; what: string; empty: ReactNode }) {
  return (
    <>
      {list.isPending && <Loading />}
      <Failed query={list} what={what} />
      {list.isSuccess && table.rows.length === 0 && empty}
      {table.rows.length > 0 && !takesAway(list.error) && (
        <DataTable {...table} hasMore={list.hasNextPage} loadingMore={list.isFetchingNextPage} onMore={() => { if (!list.isError) void list.fetchNextPage({ cancelRefetch: false }) }} />
      )}
    </>
  )
}

export const Command = ({ children }: { children: string }) => <Code block className="stores-command">{children}</Code>
