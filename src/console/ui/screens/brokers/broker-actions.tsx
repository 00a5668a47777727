/** The dialogs that move replicas off a broker (drain) or onto it (fill), and that remove it from the cluster. */
import type { VNode } from 'preact'
import type { Broker, Move } from '../../../api/schemas/cluster.ts'
import { Action, onCluster, Opener } from '../../components/action.tsx'
import { Notice } from '../../components/basics.tsx'
import { type Column, Table } from '../../components/table.tsx'
import { api, link, seen } from '../../state/api.ts'
import { bytes, count, plural, sum } from '../../text/format.ts'
import { CurrentThrottle } from './throttle.tsx'

export const moveColumns: ReadonlyArray<Column<Move>> = [
  { title: 'Topic', value: move => move.topic },
  { title: 'Partition', width: 84, value: move => move.partition },
  { title: 'From brokers', width: 120, value: move => move.from.join(', ') },
  { title: 'To brokers', width: 120, value: move => move.to.join(', ') }
]

interface Plan {
  readonly moves: readonly Move[]
  readonly hiddenPartitions?: number | undefined
}

export function HiddenPartitions ({ hiddenPartitions: hidden }: Omit<Plan, 'moves'>): VNode | null {
  if (hidden === undefined) return null
  return <Notice tone='warning' title={`This leaves out ${plural(hidden, 'partition')}.`}>
    You may not describe their topics.
  </Notice>
}

export const movesText = ({ moves, hiddenPartitions }: Plan): string =>
  `${plural(moves.length, hiddenPartitions === undefined ? 'partition' : 'visible partition')} will move.`

export const movesOf = ({ moves }: Plan) => moves.map(move => ({ ...move, from: [...move.from], to: [...move.to] }))

export function PlannedMoves ({ moves, hiddenPartitions }: Plan): VNode {
  return <>
    <HiddenPartitions hiddenPartitions={hiddenPartitions} />
    <CurrentThrottle isInDialog />
    {moves.length > 0 && <p>The plan copies {bytes(sum(moves, move => move.bytes))}.</p>}
    <Table<Move>
      label='Planned moves'
      rows={moves}
      keyOf={move => `${move.topic} ${move.partition}`}
      columns={[...moveColumns, {
        title: 'Copies',
        width: 96,
        value: move => move.bytes ?? 0,
        cell: move => bytes(move.bytes)
      }]}
      empty={<p>Nothing {hiddenPartitions !== undefined && 'that you can see '}needs to move.</p>} />
  </>
}

export function BrokerActions ({ broker: { id, state, replicas } }: { broker: Broker }): VNode {
  const fill = <Action
    title={`Fill broker ${id}`}
    submit='Fill'
    needs={onCluster('Alter')}
    preview={() => api('POST /brokers/:id/fill', { id, body: { dryRun: true } })}
    showPreview={plan => <PlannedMoves {...plan} />}
    call={(_values, plan) => api('POST /brokers/:id/fill', { id, body: { moves: movesOf(plan) } })}
    done={movesText}>
    <p>A fair share of the replicas moves to this broker. Clients keep working meanwhile.</p>
  </Action>
  const drain = <Action
    title={`Drain broker ${id}`}
    submit='Drain'
    needs={onCluster('Alter')}
    preview={() => api('POST /brokers/:id/drain', { id, body: { dryRun: true } })}
    showPreview={plan => <PlannedMoves {...plan} />}
    call={(_values, { moves }) =>
      api('POST /brokers/:id/drain', {
        id,
        query: seen({ topics: [...new Set(moves.map(({ topic }) => topic))].sort() }),
        body: {}
      })}
    done={movesText}>
    <p>All replicas move to other brokers, so that this one can be removed. Clients keep working meanwhile.</p>
    <p>The preview is an estimate. The controller plans the moves as it goes, and may choose other brokers.</p>
  </Action>
  const undrain = <Action
    title={`Stop draining broker ${id}`}
    submit='Stop draining'
    needs={onCluster('Alter')}
    call={() => api('DELETE /brokers/:id/drain', { id })}
    done={() => 'The broker takes replicas again.'}>
    <p>
      The broker takes replicas again. Moves that have begun go on unless you cancel them, and what has moved stays
      where it is until you fill the broker.
    </p>
  </Action>
  const remove = <Action
    title={`Remove broker ${id}`}
    submit='Remove'
    isDestructive
    needs={onCluster('Alter')}
    call={() => api('DELETE /brokers/:id', { id })}
    done={() => `Removed broker ${id}.`}
    next={() => link('brokers')}>
    <p>The cluster forgets the broker, which must be drained and stopped. It has {count(replicas)} replicas.</p>
  </Action>
  return <>
    {state === 'up' && <Opener dialog={fill}>Fill</Opener>}
    {state === 'draining' || state === 'drained'
      ? <Opener dialog={undrain}>Stop draining</Opener>
      : <Opener dialog={drain}>Drain</Opener>}
    {state !== 'up' && <Opener kind='danger' icon='trash' dialog={remove}>Remove</Opener>}
  </>
}
