/** What the loss of one rack or broker would stop, and the rebalance that repairs it. */
import type { VNode } from 'preact'
import { Action, onCluster, Opener } from '../../components/action.tsx'
import { Notice } from '../../components/basics.tsx'
import { Input, numberOf, Row, type Values } from '../../components/fields.tsx'
import { api, seen } from '../../state/api.ts'
import { usePolled } from '../../state/polling.ts'
import { useShown } from '../../state/shown.ts'
import { count, listed, plural } from '../../text/format.ts'
import { HiddenPartitions, movesOf, movesText, PlannedMoves } from './broker-actions.tsx'
import { ThrottleInput, ThrottleNotice, throttleOf } from './throttle.tsx'

export function Placement (): VNode | null {
  const { data } = usePolled(api('GET /cluster/placement'))
  if (data === undefined) return null
  const { exposedPartitions: exposed, exposedVoters: voters, unreplicatedTopics: topics, rebalance } = data
  return <>
    {rebalance !== null && rebalance.left > 0 &&
      <Notice
        tone='info'
        title='A rebalance is running.'
        action={<Opener dialog={<CancelRebalance opened={rebalance} />}>Cancel rebalance</Opener>}>
        It has {count(rebalance.left)} of {plural(rebalance.total, 'move')} left.
      </Notice>}
    <ThrottleNotice bytesPerSecond={rebalance?.bytesPerSecond ?? 0} />
    {data.waitingMoves?.map(({ cause, count, text }) =>
      <Notice key={text} tone={cause === 'place' ? 'info' : 'warning'} title={`${plural(count, 'move')} waiting.`}>
        The cluster waits for {text}.
      </Notice>
    )}
    {data.hasTwoVoters === true &&
      <Notice tone='warning' title='The loss of either of the two voters would leave no controller.'>
        Add a third broker, or drain one of them.
      </Notice>}
    <HiddenPartitions hiddenPartitions={data.hiddenPartitions} />
    {voters !== null && <Notice tone='warning' title={`The loss of rack ${voters.rack} would leave no controller.`}>
      It has the voters {voters.brokers.join(', ')}. They are spread once all brokers are up.
    </Notice>}
    {exposed.length > 0 &&
      <Notice tone='warning' title={`The loss of one rack would stop ${plural(exposed.length, 'partition')}.`}>
        Rebalance to spread {listed(exposed.map(({ topic, partition, rack }) => `${topic}/${partition} (${rack})`))}.
      </Notice>}
    {topics.length > 0 && <Notice
      tone='warning'
      title={`${plural(topics.length, 'topic')} with only one replica.`}
      action={<Opener dialog={<Rebalance replicas={3} />}>Add replicas</Opener>}>
      The loss of one disk would lose messages of{' '}
      {listed(topics)}. Topics grow by themselves unless their replicas were chosen.
    </Notice>}
  </>
}

function CancelRebalance ({ opened }: { opened: { total: number, left: number } }): VNode {
  const [{ total, left }, reload] = useShown(
    opened,
    api('GET /cluster/placement'),
    ({ rebalance }) => rebalance?.left ? rebalance : undefined
  )
  return <Action
    title='Cancel the rebalance'
    submit='Cancel rebalance'
    needs={onCluster('Alter')}
    reload={reload}
    call={() => api('DELETE /cluster/rebalance', { query: seen({ total }) })}
    done={() => 'The rebalance is cancelled.'}>
    <p>
      It has {count(left)} of {plural(total, 'move')}{' '}
      left. Partitions that have moved stay where they are. The others stay on the brokers that had them before.
    </p>
  </Action>
}

export function Rebalance ({ replicas }: { replicas?: number }): VNode {
  const bodyOf = (values: Values) => ({ replicas: numberOf(values.replicas), throttle: throttleOf(values) })
  return <Action
    title='Rebalance the cluster'
    submit='Rebalance'
    needs={onCluster('Alter')}
    preview={values => api('POST /cluster/rebalance', { body: { replicas: numberOf(values.replicas), dryRun: true } })}
    call={(values, plan) => api('POST /cluster/rebalance', { body: { ...bodyOf(values), moves: movesOf(plan) } })}
    showPreview={({ surplusVoters, absentBrokers, ...plan }) =>
      <>
        {surplusVoters > 0 && <p>The metadata gives up {plural(surplusVoters, 'surplus voter')}.</p>}
        {absentBrokers.length > 0 && <p>Unavailable brokers keep their replicas: {absentBrokers.join(', ')}.</p>}
        <PlannedMoves {...plan} />
      </>}
    done={plan =>
      plan.ignoredThrottle === undefined ? movesText(plan) : `${movesText(plan)} There is nothing to throttle.`}>
    <p>Each topic is spread evenly over the racks and brokers. Clients keep working meanwhile.</p>
    <Row>
      <Input
        name='replicas'
        label='Replicas'
        hint='For partitions that have fewer.'
        type='number'
        min={1}
        max={7}
        initial={replicas} />
      <ThrottleInput />
    </Row>
  </Action>
}
