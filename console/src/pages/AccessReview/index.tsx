import { useState } from 'react'
import { Stack } from '@mantine/core'
import { getRouteApi } from '@tanstack/react-router'
import type { AccessQuery } from '../../api/accessList'
import { Empty } from '../../components/Empty'
import { Page } from '../../components/Page'
import { texts } from '../../lib/texts'
import { Results } from './Results'
import { faultsOfReview, ReviewForm } from './ReviewForm'

const t = texts.accessReview
const route = getRouteApi('/shell/workbench/access')

/** AccessReview shows what `pemba access list` prints. */
export function AccessReview() {
  const query = route.useSearch()
  const navigate = route.useNavigate()
  const [round, setRound] = useState(0)
  const repeat = () => setRound((n) => n + 1)
  const submit = (search: AccessQuery) => {
    const fields = Object.keys({ ...query, ...search }) as (keyof AccessQuery)[]
    if (fields.every((f) => query[f] === search[f])) repeat()
    else void navigate({ search })
  }
  const valid = !!(query.subject || query.resource) && Object.keys(faultsOfReview(query)).length === 0
  return (
    <Page title={texts.workbench.pages.access} about={t.about} fill>
      <Stack gap="sm" className="app-fill">
        <ReviewForm initial={query} onSubmit={submit} />
        {valid ? (
          <Results query={query} round={round} onRepeat={repeat} />
        ) : (
          <Empty kind="nothing" title={t.nothing}>
            {t.nothingHint}
          </Empty>
        )}
      </Stack>
    </Page>
  )
}
