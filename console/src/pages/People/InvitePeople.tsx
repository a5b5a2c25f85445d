import { useEffect, useRef, useState } from 'react'
import { NativeSelect, Pill, SimpleGrid, Textarea } from '@mantine/core'
import { useQueryClient } from '@tanstack/react-query'
import { someGroups } from '../../api/portal/groups'
import { userName } from '../../api/portal/people'
import { useSubscriptions } from '../../api/portal/subscriptions'
import { useRoleAbout } from '../../api/portal/roles'
import { can, roleLabel, serviceName } from '../../api/portal/words'
import { continueWork } from '../../api/presence'
import { Dialog } from '../../components/Dialog'
import { DialogForm } from '../../components/DialogForm'
import { MemberPicker } from '../../components/portal/MemberPicker'
import { list } from '../../lib/format'
import { sentence } from '../../lib/sentence'
import { texts } from '../../lib/texts'
import { readAddresses } from './addresses'
import { Invitations } from './Invitations'
import { invite, type Invitation, type Offer } from './invite'
import { useLinks } from './useLinks'

const t = texts.invite
const most = 200

/** InvitePeople invites many people at once, with a service, a role and groups. */
export function InvitePeople({ opened, onClose }: { opened: boolean; onClose: () => void }) {
  return <Dialog opened={opened} onClose={onClose} title={t.title} size="lg">{opened && <Body onClose={onClose} />}</Dialog>
}

function Body({ onClose }: { onClose: () => void }) {
  const client = useQueryClient()
  const [text, setText] = useState('')
  const [offer, setOffer] = useState<Offer>({ subscription: '', role: 'user', groups: [], message: '' })
  const [error, setError] = useState('')
  const [step, setStep] = useState<'form' | 'running' | 'done'>('form')
  const [results, setResults] = useState<Invitation[]>([])
  const stop = useRef<AbortController>(undefined)
  useEffect(() => () => stop.current?.abort(), [])
  const links = useLinks()
  const { people, unread } = readAddresses(text)
  const change = (part: Partial<Offer>) => setOffer({ ...offer, ...part })

  const send = async () => {
    if (unread.length > 0) return setError(t.unread(list(unread.slice(0, 5).map((u) => `“${u}”`))))
    if (people.length > most) return setError(t.tooMany(most))
    stop.current = new AbortController()
    // Links of an earlier round stay: they cannot be shown again.
    const all = new Map(results.filter((r) => r.link || !r.failure).map((r) => [r.email, r]))
    setResults([...all.values()])
    setStep('running')
    for (const who of people) {
      continueWork()
      const invitation = await invite(who, offer, stop.current.signal)
      links.keep(invitation)
      all.set(who.email, { link: all.get(who.email)?.link, ...invitation })
      setResults([...all.values()])
    }
    setStep('done')
    await client.invalidateQueries({ queryKey: ['portal'] })
  }
  const finish = () => {
    links.forget()
    onClose()
  }
  const retry = () => {
    setText(results.filter((r) => r.failure).map((r) => `${r.name} <${r.email}>`).join('\n'))
    setStep('form')
  }

  if (step !== 'form') {
    const running = step === 'running'
    const total = running ? new Set([...results, ...people].map((p) => p.email)).size : results.length
    return <Invitations of={results} total={total} running={running} onStop={() => stop.current?.abort()} onRetry={retry} onClose={finish} />
  }
  return (
    <DialogForm onCancel={results.length > 0 ? () => setStep('done') : onClose} onSubmit={send} action={t.send(people.length)} dirty={text !== '' || results.length > 0} ready={people.length + unread.length > 0} busy={false}>
      <Textarea ref={results.length > 0 ? focus : undefined} label={t.addresses} description={t.addressesHint} placeholder={t.example} error={error} errorProps={{ role: 'alert' }}
        data-autofocus autosize minRows={3} maxRows={8} spellCheck={false} value={text} onChange={(e) => { setText(e.currentTarget.value); setError('') }} />
      {people.length > 0 && <Pill.Group role="list" aria-label={t.recognised}>{people.slice(0, most).map((p) => <Pill key={p.email} role="listitem" title={p.email}>{userName(p)}</Pill>)}</Pill.Group>}
      <ServiceAndRole offer={offer} onChange={change} />
      <MemberPicker label={t.groups} value={offer.groups} onChange={(groups) => change({ groups })} of="groups" search={someGroups} />
      <Textarea label={t.message} autosize minRows={2} maxRows={6} maxLength={1000} value={offer.message} onChange={(e) => change({ message: e.currentTarget.value })} />
    </DialogForm>
  )
}

const focus = (field: HTMLElement | null) => field?.focus()

function ServiceAndRole({ offer, onChange }: { offer: Offer; onChange: (part: Partial<Offer>) => void }) {
  const all = (useSubscriptions().data?.subscriptions ?? []).filter((s) => can(s.allowed, 'include_user'))
  const chosen = all.find((s) => s.id === offer.subscription)
  const roleAbout = useRoleAbout()
  const roles = ['user', 'viewer', ...(can(chosen?.allowed, 'set_owner') ? ['owner'] : [])]
  return (
    <SimpleGrid cols={2}>
      <NativeSelect label={t.service} inputWrapperOrder={['label', 'input', 'description']} value={offer.subscription} onChange={(e) => onChange({ subscription: e.currentTarget.value })}
        data={[{ value: '', label: t.noService }, ...all.map((s) => ({ value: s.id ?? '', label: serviceName(s.service) }))]}
        description={chosen?.licences ? texts.portal.service.left(chosen.licences - (chosen.licencesUsed ?? 0)) : undefined} />
      <NativeSelect label={t.role} inputWrapperOrder={['label', 'input', 'description']} disabled={!chosen} value={offer.role} onChange={(e) => onChange({ role: e.currentTarget.value })}
        data={roles.map((r) => ({ value: r, label: roleLabel(r) }))} description={chosen && sentence(roleAbout(offer.role, 'subscription', chosen.id))} />
    </SimpleGrid>
  )
}
