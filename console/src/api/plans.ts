// A dialog writes the plan that it has shown, or nothing.
import { useEffect, useRef } from 'react'
import { skipToken, useMutation, useQuery } from '@tanstack/react-query'
import { count } from '../lib/format'
import type { Item } from '../lib/items'
import { texts } from '../lib/texts'
import { post } from './client'
import { once, type Asked } from './comparison'
import { ApiError, isApiError, isDeclined } from './errors'
import type { PlanWriteResponseJson, ProposedWriteJson } from './gen/pemba/v1/access_service_pb'
import type { ChangePlanJson } from './gen/pemba/v1/change_plan_pb'
import { gainHeaders, type GainChoice } from './gain'
import { useForget } from './relationships'
import { revisionAt } from './revisions'

const planChanged = 'PLAN_CHANGED'
const doubleClickMillis = 500

/** Planned is a write with its plan. */
export type Planned = { write: ProposedWriteJson; skipRefused?: boolean; allowGain?: boolean; plan: ChangePlanJson }

/** Outcome is a change that was written. */
export type Outcome = {
  text: string
  planned: Planned
  /** items are the selected rows that it has deleted. */
  items?: readonly Item[]
  /** interrupted is set if only a part of the plan may have been written. */
  interrupted?: boolean
  /** revision finds one revision of the change. It is missing if Undo cannot be offered. */
  revision?: () => Promise<string>
}

export const sizeOf = (p: ChangePlanJson): number => Number(p.added ?? 0) + Number(p.changed ?? 0) + Number(p.deleted ?? 0)

export const keptBansOf = (p: ChangePlanJson): number => Number(p.keptBans?.count ?? 0)

/** comparisonOf compares access at the revision of a plan, so the result is the same before and after the write. */
export const comparisonOf = ({ write, plan, allowGain }: Planned): Asked => ({
  write,
  allowGain,
  consistency: { atExactSnapshot: plan.readAt },
})

/** lastWritten is the token of the last transaction of a call that failed halfway. */
const lastWritten = (e: unknown): string | undefined => (isApiError(e) ? e.metadata['last_written_at'] : undefined)

/** partialDelete is the outcome of a delete that failed halfway, or undefined for any other error. */
export function partialDelete(e: unknown, planned: Planned): Outcome | undefined {
  const token = lastWritten(e)
  if (!token || !isApiError(e)) return undefined
  const deleted = e.metadata['relationships_deleted_count'] ?? '0'
  if (deleted === '0') return undefined
  const text = texts.relationships.bulkStopped(count(deleted))
  return { text, planned, interrupted: true, revision: () => revisionAt({ token }) }
}

/** WithPlan is a response that always has its plan, which the generated types make optional. */
export type WithPlan<T> = T & { plan: ChangePlanJson }

export async function planWrite({ write, skipRefused, allowGain }: Omit<Planned, 'plan'>, signal?: AbortSignal): Promise<Planned> {
  const options = { signal, headers: gainHeaders(allowGain) }
  const { plan } = await post<WithPlan<PlanWriteResponseJson>>('/pemba/v1/access/plan-write', { write, skipRefused }, options)
  return { write, skipRefused, allowGain, plan }
}

/**
 * recheck precedes a write that names its relationships, for which the server takes no digest. Like the server, it
 * accepts an empty plan, so that a write can be repeated after a lost response.
 */
export async function recheck(shown: Planned, signal?: AbortSignal): Promise<Planned> {
  const now = await planWrite(shown, signal)
  if (now.plan.digest === shown.plan.digest || sizeOf(now.plan) === 0) return now
  const details = [{ '@type': 'type.googleapis.com/google.rpc.ErrorInfo', reason: planChanged }]
  throw new ApiError({ code: 'aborted', message: texts.plan.changed, details }, '', 0)
}

type Options<Plan, Result> = {
  /** key identifies the input. */
  key: unknown[]
  /** plan is undefined while there is no input to plan. */
  plan: ((signal: AbortSignal) => Promise<Plan>) | undefined
  /** write must fail with PLAN_CHANGED unless the plan still holds. The signal is that of stop, and of closing the dialog. */
  write: (shown: Plan, signal: AbortSignal) => Promise<Result>
}

export type PlannedChange<Plan = unknown, Result = unknown> = {
  /** plan is what confirm would write. The dialog must show it. */
  plan: Plan | undefined
  planning: boolean
  planError: Error | null
  replan: () => void
  /** changed is set if the last confirmation wrote nothing, because its plan was outdated. */
  changed: boolean
  ready: boolean
  confirm: (onWritten?: (result: Result) => void) => void
  writing: boolean
  stop: () => void
  result: Result | undefined
  error: Error | null
  /** reset forgets the last confirmation. Call it when the input changes. */
  reset: () => void
}

export type PlannedDelete = PlannedChange<Planned, void> & { gain: GainChoice }

/** usePlannedChange plans a change, and writes it on confirmation. If the plan was outdated, it plans again and waits for another. */
export function usePlannedChange<Plan, Result>(o: Options<Plan, Result>): PlannedChange<Plan, Result> {
  const forget = useForget()
  const running = useRef<AbortController>(null)
  // confirmed is set from a confirmation until its write has ended. isPending is only set by a later render.
  const confirmed = useRef(false)
  const stop = () => running.current?.abort(new Error(texts.plan.stopped))
  useEffect(() => () => running.current?.abort(new Error(texts.plan.stopped)), [])
  const produce = o.plan
  const query = useQuery({ queryKey: ['plan', produce && o.key], queryFn: produce ? ({ signal }) => produce(signal) : skipToken, ...once })
  const mutation = useMutation({
    mutationFn: (shown: Plan) => {
      running.current = new AbortController()
      return o.write(shown, running.current.signal)
    },
    onError: async (error) => {
      if (isDeclined(error) && !lastWritten(error)) return
      // The write stays pending meanwhile, so that the second half of a double click cannot confirm the new plan.
      await Promise.all([query.refetch(), new Promise((resolve) => setTimeout(resolve, doubleClickMillis))])
    },
    onSettled: async () => {
      await forget() // a failed change may have written some parts
      confirmed.current = false
    },
  })
  const plan = query.isSuccess && !mutation.isSuccess ? query.data : undefined
  const changed = isApiError(mutation.error) && mutation.error.reason === planChanged && !lastWritten(mutation.error)
  return {
    plan,
    planning: !!produce && query.isPending,
    planError: query.error,
    replan: () => void query.refetch(),
    changed,
    ready: plan !== undefined,
    confirm: (onWritten) => {
      if (plan === undefined || confirmed.current) return
      confirmed.current = true
      mutation.mutate(plan, { onSuccess: (result) => onWritten?.(result) })
    },
    writing: mutation.isPending,
    stop,
    result: mutation.data,
    error: changed ? null : mutation.error,
    reset: mutation.reset,
  }
}
