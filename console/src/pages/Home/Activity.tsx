import { Paper, Text, Title } from '@mantine/core'
import type { GetActivityResponseJson } from '../../api/gen/pemba/portal/v1/audit_pb'
import { path, useRead } from '../../api/portal/lists'
import { Failure } from '../../components/Failure'
import { TextLink } from '../../components/links'
import { actorOf } from '../../components/portal/recordColumns'
import { Ago } from '../../components/When'
import { count, moment } from '../../lib/format'
import { texts } from '../../lib/texts'

const t = texts.portal.home
const dates = new Intl.DateTimeFormat('en', { day: 'numeric', month: 'short', timeZone: 'UTC' })
const day = 24 * 3600 * 1000

/** Activity is what happened lately: how many signed in, and what was changed. */
export function Activity() {
  const lately = useRead<GetActivityResponseJson>(['activity'], path('activity'))
  if (lately.isError) return <Failure error={lately.error} what={t.changes} retry={lately.refetch} />
  const changes = lately.data?.changes ?? []
  const now = new Date(lately.dataUpdatedAt)
  return (
    <>
      <section aria-labelledby="home-sign-ins">
        <Title order={2} size="h4" mb="sm" id="home-sign-ins">{t.signIns}</Title>
        <Paper withBorder p="md">
          {lately.data && <Days of={lately.data.signIns ?? []} last={now} />}
          {lately.data?.countedSince && <Text size="xs" c="dimmed" mt={4}>{t.countedSince(moment(new Date(lately.data.countedSince)))}</Text>}
        </Paper>
      </section>
      <section aria-labelledby="home-changes">
        <Title order={2} size="h4" mb="sm" id="home-changes">{t.changes}</Title>
        <Paper withBorder component="ul" className="app-rows">
          {changes.map((r) => (
            <li key={r.number}>
              <div>
                <Text size="sm" className="app-wrap"><b className="app-medium">{actorOf(r)}</b> {r.sentence}</Text>
                {r.time && <Text size="xs" c="dimmed"><Ago at={r.time} now={now} /></Text>}
              </div>
            </li>
          ))}
          <li><TextLink to="/audit" size="sm">{texts.company.pages.audit}</TextLink></li>
        </Paper>
      </section>
    </>
  )
}

/** Days draws a number for each of the last days; its label says them in words. */
function Days({ of, last }: { of: readonly number[]; last: Date }) {
  const most = Math.max(...of, 1)
  const dateOf = (i: number) => dates.format(new Date(last.getTime() - (of.length - 1 - i) * day))
  const sum = of.reduce((a, b) => a + b, 0)
  return (
    <>
      <Text size="xl" fw={600} lh={1.2}>{count(sum)}</Text>
      <div className="app-bars" role="img" aria-label={t.signInsLabel(count(sum), count(most), dateOf(of.indexOf(Math.max(...of))))}>
        {of.map((n, i) => <span key={i} title={`${dateOf(i)}: ${count(n)}`}><span style={{ height: `${(100 * n) / most}%` }} data-none={n === 0 || undefined} /></span>)}
      </div>
      <div className="app-bars-axis" aria-hidden><span>{dateOf(0)}</span><span>{dateOf(of.length - 1)}</span></div>
    </>
  )
}
