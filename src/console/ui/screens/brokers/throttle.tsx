/** The limit on the speed of all moves, which a rebalance sets. */
import type { VNode } from 'preact'
import { Action, onCluster, Opener } from '../../components/action.tsx'
import { Facts, Notice } from '../../components/basics.tsx'
import { Input, type Values } from '../../components/fields.tsx'
import { api, seen } from '../../state/api.ts'
import { usePolled } from '../../state/polling.ts'
import { useShown } from '../../state/shown.ts'
import { bytes } from '../../text/format.ts'

export const throttleOf = ({ throttle }: Values): number | undefined =>
  throttle === undefined ? undefined : Math.ceil(Number(throttle) * 2 ** 20)

const throttleText = (bytesPerSecond: number): string =>
  bytesPerSecond === 0 ? 'Moves are not throttled.' : `Moves are throttled to ${bytes(bytesPerSecond)} per second.`

export function ThrottleInput ({ required = false }: { required?: boolean }): VNode {
  const hint = 'MiB per second and broker; 0 for none.'
  return <Input name='throttle' label='Throttle' hint={hint} type='number' min={0} step='any' required={required} />
}

export function ThrottleNotice ({ bytesPerSecond = 0, isInDialog = false }): VNode | null {
  if (bytesPerSecond === 0) return null
  return <Notice
    tone='info'
    title={throttleText(bytesPerSecond)}
    action={!isInDialog && <Opener dialog={<ChangeThrottle opened={bytesPerSecond} />}>Change throttle</Opener>}>
    A rebalance has set this limit. It also slows drains, and lasts until all moves have ended.
  </Notice>
}

export function CurrentThrottle ({ isInDialog = false }): VNode {
  const { data } = usePolled(api('GET /cluster/throttle'), { isBackground: true })
  return <ThrottleNotice bytesPerSecond={data?.bytesPerSecond ?? 0} isInDialog={isInDialog} />
}

function ChangeThrottle ({ opened }: { opened: number }): VNode {
  const [bytesPerSecond, reload] = useShown(
    opened,
    api('GET /cluster/throttle'),
    now => now.bytesPerSecond || undefined
  )
  return <Action
    title='Change the throttle'
    submit='Change throttle'
    needs={onCluster('Alter')}
    reload={reload}
    call={values =>
      api('PUT /cluster/throttle', { query: seen({ bytesPerSecond }), body: { bytesPerSecond: throttleOf(values)! } })}
    done={now => throttleText(now.bytesPerSecond)}>
    <p>This changes only the speed of moves. It starts and cancels none.</p>
    <Facts facts={{ 'Current throttle': `${bytes(bytesPerSecond)} per second` }} />
    <ThrottleInput required />
  </Action>
}
