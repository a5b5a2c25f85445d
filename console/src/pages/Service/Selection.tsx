import { useState } from 'react'
import { useMutation } from '@tanstack/react-query'
import { get, query, type Query } from '../../api/client'
import type { MemberJson } from '../../api/gen/pemba/portal/v1/common_pb'
import type { ListSubscriptionUsersResponseJson, SubscriptionUserJson } from '../../api/gen/pemba/portal/v1/subscriptions_pb'
import { path } from '../../api/portal/lists'
import { memberKey, memberKind, memberName } from '../../api/portal/words'
import type { Selection as Selected } from '../../components/DataTable'
import { Failure } from '../../components/Failure'
import { SelectionBar } from '../../components/SelectionBar'
import { WriteButton } from '../../components/WriteButton'
import type { Item } from '../../lib/items'
import { texts } from '../../lib/texts'
import { RemoveUsers, type Leaver } from './RemoveUsers'

const t = texts.company.bulk

export const memberItem = (m: MemberJson | undefined): Item => ({ id: memberKey(m), name: memberName(m), detail: m?.email || memberKind(m) })

async function allMatching(id: string, filter: Query): Promise<SubscriptionUserJson[]> {
  const all: SubscriptionUserJson[] = []
  let cursor = ''
  do {
    const answer = await get<ListSubscriptionUsersResponseJson>(path('subscriptions', id, 'users') + query({ ...filter, indirect: true, 'paging.cursor': cursor, 'paging.size': 1000 }))
    all.push(...(answer.users ?? []))
    cursor = answer.page?.next ?? ''
  } while (cursor)
  return all
}

type Props = { id: string; filter: Query; total: number; selection: Selected<SubscriptionUserJson> }

/** Selection offers to remove the selected users from a subscription. */
export function Selection({ id, filter, total, selection }: Props) {
  const [removing, setRemoving] = useState<Leaver[]>()
  const all = useMutation({ mutationFn: () => allMatching(id, filter), onSuccess: selection.replace })
  const remove = () => setRemoving(selection.items.map((item, i) => ({ ...item, user: selection.rows[i]?.member?.user })))
  return (
    <>
      {all.isError && <Failure error={all.error} what={t.collecting} retry={() => all.mutate()} />}
      <SelectionBar label={t.label} of={selection} all={{ total, loading: all.isPending, onClick: () => all.mutate() }}>
        <WriteButton size="xs" variant="default" onClick={remove}>{texts.removals.bulk.remove}</WriteButton>
      </SelectionBar>
      {removing && <RemoveUsers id={id} members={removing} onStart={selection.clear} onClose={() => setRemoving(undefined)} />}
    </>
  )
}
