/** The data that a dialog shows. Unlike a screen's, it stays as it is while the user decides. */
import { useEffect, useState } from 'preact/hooks'
import type { Call } from '../text/command.ts'
import { type Polled, refreshMs } from './polling.ts'
import { Problem, send } from './request.ts'

/** Loads a dialog's subject anew. Returns false if it no longer exists. */
export type Reload = () => Promise<boolean>

/**
 * Holds the subject that a dialog was opened with, such as a row of a list, until `Action` reloads it.
 * @param pick  finds the subject in the response to `call`
 */
export function useShown<Subject, Data> (
  opened: Subject,
  call: Call<Data>,
  pick: (data: Data) => NoInfer<Subject> | undefined
): [Subject, Reload] {
  const [shown, setShown] = useState(opened)
  const reload: Reload = async () => {
    const found = await send(call).then(pick, (error: unknown) => {
      if (Problem.from(error).status !== 404) throw error
      return undefined
    })
    if (found !== undefined) setShown(found)
    return found !== undefined
  }
  return [shown, reload]
}

/** Sends `call` once in each `round`, and again only while it fails. */
export function usePreview<Data> (call: Call<Data> | undefined, round: number): Polled<Data> {
  const key = JSON.stringify([call, round])
  const [loaded, setLoaded] = useState<Polled<Data> & { key?: string }>({})
  useEffect(() => {
    if (call === undefined) return
    const controller = new AbortController()
    let timer: ReturnType<typeof setTimeout> | undefined
    const load = async (): Promise<void> => {
      const next: Polled<Data> = await send(call, controller.signal)
        .then(data => ({ data }), (error: unknown) => ({ problem: Problem.from(error) }))
      if (controller.signal.aborted) return
      setLoaded({ ...next, key })
      // Each denial would add an entry to the audit log.
      if (next.problem !== undefined && next.problem.status !== 403) timer = setTimeout(load, refreshMs)
    }
    load()
    return () => {
      controller.abort()
      clearTimeout(timer)
      setLoaded({})
    }
  }, [key])
  return loaded.key === key ? loaded : {}
}
