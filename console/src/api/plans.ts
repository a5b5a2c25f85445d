// A dialog writes the plan that it has shown, or nothing.
import { useEffect, useRef } from 'react'
import { useDebouncedValue } from '@mantine/hooks'
import { skipToken, useMutation, useQuery } from '@tanstack/react-query'
import { texts } from '../lib/texts'
import { useFollowing } from '../lib/useFollowing'
import type { Options } from './client'
import { once, type Asked } from './comparison'
import { isApiError, isDeclined, isUncertain, writtenBefore } from './errors'
import type { ChangePlanJson } from './gen/pemba/v1/change_plan_pb'
import { useForget } from './relationships'

const doubleClickMillis = 500
const typingMillis = 300

/** Each allowance lifts one of the server's protections. Dialogs offer them in this order. bans is gain for a plan that keeps bans. */
export const allowances = {
  remaining: 'Pemba-Allow-Remaining',
  suspend: 'Pemba-Suspend',
  gain: 'Pemba-Allow-Gain',
  bans: 'Pemba-Allow-Gain',
} as const
export type Allowance = keyof typeof allowances

/** Planned is a plan with the comparison that shows its effect. The server refuses one that needsGain without that allowance. */
export type Planned = { plan: ChangePlanJson; compared?: Asked; needsGain?: boolean }

/** WithPlan is a response that always has its plan, which the generated types make optional. */
export type WithPlan<T> = T & { plan: ChangePlanJson }

/** Attempt is one confirmation. It is repeated if the last may have been written, and overwrites if the user has accepted a conflict. */
export type Attempt = Required<Options> & { repeated: boolean; overwrites: boolean }

export const sizeOf = (p: ChangePlanJson): number => Number(p.added ?? 0) + Number(p.changed ?? 0) + Number(p.deleted ?? 0)

export const keptBansOf = (p: ChangePlanJson): number => Number(p.keptBans?.count ?? 0)

/** mayLift tells whether a plan may end or weaken a ban. */
export const mayLift = (p: ChangePlanJson): boolean => !!p.deletesMayGrant || Number(p.changed ?? 0) > 0

type Change<Plan, Result> = {
  /** input is what the user has chosen. Errors and allowances never carry over to another. */
  input: unknown
  /** plan is undefined while the input is incomplete. */
  plan: ((o: Options) => Promise<Plan>) | undefined
  /** write must fail with PLAN_CHANGED unless the plan still holds. The signal is that of stop, and of closing the dialog. */
  write: (shown: Plan, attempt: Attempt) => Promise<Result>
}

export type PlannedChange = ReturnType<typeof usePlannedChange<Planned, unknown>>

/** usePlannedChange plans a change, and writes it on confirmation. If the plan was outdated, it plans again and waits for another. */
export function usePlannedChange<Plan extends Planned, Result>({ input, plan: produce, write }: Change<Plan, Result>) {
  const forget = useForget()
  const id = JSON.stringify([input])
  const [settled] = useDebouncedValue(id, typingMillis)
  const [allowed, setAllowed] = useFollowing<Allowance[]>(id, [])
  const headers: Record<string, string> = Object.fromEntries(allowed.map((a) => [allowances[a], 'true']))
  const reason = useRef('')
  const running = useRef<AbortController>(null)
  // confirmed is set from a confirmation until its write has ended. isPending is only set by a later render.
  const confirmed = useRef(false)
  const stop = () => running.current?.abort(new Error(texts.plan.stopped))
  useEffect(() => () => running.current?.abort(new Error(texts.plan.stopped)), [])
  const queryFn = produce && settled === id ? ({ signal }: Options) => produce({ signal, headers }) : skipToken
  const query = useQuery({ queryKey: ['plan', !!produce, id, allowed], queryFn, ...once })
  const { reset, ...mutation } = useMutation({
    mutationFn: ([shown, attempt]: [Plan, Attempt]) => write(shown, attempt),
    onError: async (error) => {
      // After a lost response the plan stays, so that confirming it again repeats the same request.
      if ((isDeclined(error) || isUncertain(error)) && writtenBefore(error) === 0) return
      // The write stays pending meanwhile, so that the second half of a double click cannot confirm the new plan.
      await Promise.all([query.refetch(), new Promise((resolve) => setTimeout(resolve, doubleClickMillis))])
    },
    onSettled: async () => {
      await forget() // a failed change may have written some parts
      confirmed.current = false
    },
  })
  useEffect(() => reset, [reset, id, allowed])
  const plan = query.isSuccess && !mutation.isSuccess ? query.data : undefined
  const wroteNothing = writtenBefore(mutation.error) === 0
  const changed = wroteNothing && isApiError(mutation.error) && mutation.error.reason === 'PLAN_CHANGED'
  const uncertain = wroteNothing && isUncertain(mutation.error)
  const confirm = (onWritten: () => void, overwrites = false) => {
    if (plan === undefined || confirmed.current) return
    confirmed.current = true
    running.current = new AbortController()
    const why = reason.current ? { 'Pemba-Reason': encodeURIComponent(reason.current) } : undefined
    const attempt = { signal: running.current.signal, headers: { ...headers, ...why }, repeated: uncertain, overwrites }
    mutation.mutate([plan, attempt], { onSuccess: onWritten })
  }
  return {
    id,
    /** plan is what confirm would write. The dialog must show it. */
    plan,
    planning: !!produce && query.isPending,
    planError: query.error,
    replan: () => void query.refetch(),
    allowed,
    setAllowed,
    setReason: (text: string) => void (reason.current = text.trim()),
    confirm,
    stop,
    writing: mutation.isPending,
    result: mutation.data,
    /** changed is set if the last confirmation wrote nothing, because its plan was outdated. */
    changed,
    uncertain,
    error: changed ? null : mutation.error,
  }
}
