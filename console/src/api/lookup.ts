import { useEffect, useReducer, useRef } from 'react'
import { stream } from './client'
import type { ConsistencyJson, LookupResourcesResponseJson, LookupSubjectsResponseJson, ResolvedSubjectJson } from './gen/authzed/api/v1/permission_service_pb'
import { at } from './revisions'
import type { Found } from '../lib/compare'
import { parseContext, parseObject, parseSubject, parseWhere } from '../lib/relationship'

/** Lookup is who can (resource is an object, subject a type), or what can (the other way round). */
export type Lookup = { kind: 'who' | 'what'; resource: string; permission: string; subject: string; where?: string; context?: string; at?: string; full?: boolean }

export type State = { rows: readonly Found[]; running: boolean; stopped: boolean; error: unknown; token: string; time: number }

type Answer = { /** of is what was asked. */ of: string; state: State }

const none: State = { rows: [], running: false, stopped: false, error: undefined, token: '', time: 0 }

function conditionOf(r: { permissionship?: string; partialCaveatInfo?: { missingRequiredContext?: string[] } } | undefined): string[] | undefined {
  return r?.permissionship === 'LOOKUP_PERMISSIONSHIP_CONDITIONAL_PERMISSION' ? (r.partialCaveatInfo?.missingRequiredContext ?? []) : undefined
}

async function* who(l: Lookup, consistency: ConsistencyJson, signal: AbortSignal): AsyncGenerator<{ found: Found; token: string }> {
  const [type = '', relation] = l.subject.split('#')
  const messages = stream<LookupSubjectsResponseJson>('POST', '/v1/permissions/subjects', {
    consistency, resource: parseObject(l.resource), permission: l.permission, subjectObjectType: type,
    ...(relation ? { optionalSubjectRelation: relation } : {}), wildcardOption: 'WILDCARD_OPTION_INCLUDE_WILDCARDS',
    ...(l.context ? { context: parseContext(l.context) } : {}),
  }, { signal })
  const name = (s: ResolvedSubjectJson) => `${type}:${s.subjectObjectId ?? ''}${relation ? '#' + relation : ''}`
  const held = (s: ResolvedSubjectJson) => ({ id: name(s), conditional: conditionOf(s) })
  for await (const m of messages) {
    if (m.subject) yield { found: { ...held(m.subject), excluded: (m.excludedSubjects ?? []).map(held) }, token: m.lookedUpAt?.token ?? '' }
  }
}

async function* what(l: Lookup, consistency: ConsistencyJson, signal: AbortSignal): AsyncGenerator<{ found: Found; token: string }> {
  const messages = stream<LookupResourcesResponseJson>('POST', l.where ? '/pemba/v1/permissions/resources/where' : '/v1/permissions/resources', {
    consistency, resourceObjectType: l.resource, permission: l.permission, subject: parseSubject(l.subject),
    ...(l.where ? { where: parseWhere(l.where) } : {}),
    ...(l.context ? { context: parseContext(l.context) } : {}),
  }, { signal })
  for await (const m of messages) yield { found: { id: `${l.resource}:${m.resourceObjectId ?? ''}`, conditional: conditionOf(m), excluded: [] }, token: m.lookedUpAt?.token ?? '' }
}

const drawEvery = 100 // milliseconds

/**
 * useLookup streams the answers to a lookup; stop ends it with what has come. What was
 * found for another question, or in another round, is never shown as an answer to this one.
 */
export function useLookup(lookup: Lookup | undefined, round: number): State & { stop: () => void } {
  const [{ of, state }, set] = useReducer((_: Answer, next: Answer) => next, { of: '', state: none })
  const ctl = useRef<AbortController>(null)
  const key = lookup ? JSON.stringify(lookup) : ''
  const asked = key && `${round} ${key}`
  useEffect(() => {
    if (!key) return
    const c = new AbortController()
    ctl.current = c
    let left = false
    const rows: Found[] = []
    const now: State = { ...none, running: true }
    const show = (change: Partial<State> = {}) => {
      Object.assign(now, change)
      if (!left) set({ of: asked, state: { ...now, rows: [...rows] } })
    }
    const timer = setInterval(show, drawEvery)
    show()
    const run = async () => {
      const l = JSON.parse(key) as Lookup
      const consistency = await at(l.at, l.full ?? false, c.signal)
      now.token = consistency.atExactSnapshot?.token ?? '' // an empty result names no revision
      for await (const m of l.kind === 'who' ? who(l, consistency, c.signal) : what(l, consistency, c.signal)) {
        rows.push(m.found)
        now.token ||= m.token
      }
    }
    run().then(() => show({ running: false, time: Date.now() }), (error: unknown) => show({ running: false, time: Date.now(), ...(c.signal.aborted ? { stopped: true } : { error }) }))
      .finally(() => clearInterval(timer))
    return () => {
      left = true
      clearInterval(timer)
      c.abort()
    }
  }, [key, asked])
  return { ...(of === asked ? state : { ...none, running: !!key }), stop: () => ctl.current?.abort() }
}
