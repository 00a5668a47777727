/** Shows a tube's rate and concurrency limits, which of them is delaying jobs, and its busiest fairness keys. */
import type { VNode } from 'preact'
import type { Tube, TubeLimits } from '../../../api/schemas/jobs.ts'
import { Action, onTube, Opener } from '../../components/action.tsx'
import { Badge, Card, Empty, Facts } from '../../components/basics.tsx'
import { Input, numberOf, Row } from '../../components/fields.tsx'
import { numberColumn, Table } from '../../components/table.tsx'
import { api, seen } from '../../state/api.ts'
import { count, duration, plural, typedDuration } from '../../text/format.ts'
import { useTube } from './job-actions.tsx'

const titles = {
  concurrency: 'Concurrency',
  keyConcurrency: 'Key concurrency',
  rate: 'Rate',
  burst: 'Burst',
  keyRate: 'Key rate',
  keyBurst: 'Key burst',
  attemptsMax: 'Attempts'
}

/** A badge that says that a pause or a limit keeps the tube from handing out jobs. Otherwise it renders nothing. */
export function Hold ({ tube, isShort }: { tube: Tube, isShort?: boolean }): VNode | null {
  const { heldBy, pauseLeftMs, isPauseEndless } = tube
  if (isPauseEndless) return <Badge tone='warning'>Paused</Badge>
  if (pauseLeftMs > 0) return <Badge tone='warning'>Paused for {duration(pauseLeftMs)}</Badge>
  if (heldBy === null || heldBy === 'pause') return null
  if (heldBy === 'keyHold') return <Badge tone='info'>Key held{!isShort && ' by a postponed job'}</Badge>
  return <Badge tone='info'>Limited{!isShort && ` by ${titles[heldBy].toLowerCase()}`}</Badge>
}

/**
 * Earlier versions stored rate limits without a burst size, which means a burst equal to the rate. This fills in that
 * value, so that it is not lost when the user edits the limits.
 */
const withBurst = (limits: TubeLimits): TubeLimits => ({
  ...limits,
  burst: limits.isStrict ? 0 : limits.burst || limits.rate
})

/** @param tube  undefined while the tube has no jobs, workers or limits */
export function Limits ({ name, tube }: { name: string, tube: Tube | undefined }): VNode {
  const limits = tube?.limits ? withBurst(tube.limits) : undefined
  const fact = (limit: keyof typeof titles, text = count(limits![limit] ?? 0)) => ({
    [titles[limit]]: !limits![limit]
      ? <span class='muted'>No limit</span>
      : <>{text} {tube!.heldBy === limit && <Badge tone='info'>holds jobs back</Badge>}</>
  })
  return <>
    <Card
      title='Limits'
      hint='They apply to all workers together.'
      actions={<Opener dialog={<EditLimits tube={name} opened={tube} />}>Edit limits</Opener>}>
      {limits === undefined
        ? <Empty icon='jobs' title='No limits'>
          Workers get jobs as fast as they ask. To protect a slow service or to cap each tenant, choose “Edit limits”.
        </Empty>
        : <div class='padded'>
          <Facts
            facts={{
              ...fact('concurrency'),
              ...fact('keyConcurrency'),
              ...fact('rate', `${count(limits.rate)} in ${duration(limits.perMs)}`),
              [titles.burst]: limits.burst > 0 && count(limits.burst),
              ...fact('keyRate', `${count(limits.keyRate ?? 0)} in ${duration(limits.keyPerMs ?? 0)}`),
              [titles.keyBurst]: Boolean(limits.keyBurst) && count(limits.keyBurst!),
              ...fact('attemptsMax')
            }} />
        </div>}
    </Card>
    {tube && <Keys tube={tube} />}
  </>
}

function Keys ({ tube: { keys, keysAtLimit, busiestKeys, limits } }: { tube: Tube }): VNode {
  const reservedMax = limits?.keyConcurrency || Infinity
  return <Card
    title='Busiest keys'
    hint={keys > 0 && `${plural(keys, 'key')} in all${keysAtLimit > 0 ? `, ${count(keysAtLimit)} at the limit` : ''}.`}>
    <Table<Tube['busiestKeys'][number]>
      label='Busiest keys'
      rows={busiestKeys}
      keyOf={row => row.key}
      empty={
        <Empty icon='groups' title='No key has waiting jobs'>
          Put jobs with a key, such as a tenant's name, and the keys take turns at the workers.
        </Empty>
      }
      columns={[
        {
          title: 'Key',
          value: row => row.key,
          cell: ({ key, reserved }) =>
            <>
              {key || <span class='muted'>without a key</span>}{' '}
              {reserved >= reservedMax && <Badge tone='info'>at the limit</Badge>}
            </>
        },
        numberColumn('Waiting', row => row.ready, { width: 88 }),
        numberColumn('Active', row => row.reserved, { width: 96 })
      ]} />
  </Card>
}

function EditLimits ({ tube, opened }: { tube: string, opened: Tube | undefined }): VNode {
  const [shown, reload] = useTube(tube, opened)
  const limits = shown?.limits ? withBurst(shown.limits) : undefined
  const field = (name: keyof typeof titles, hint: string, placeholder = 'No limit'): VNode =>
    <Input
      name={name}
      label={titles[name]}
      type='number'
      min={0}
      initial={limits?.[name] || undefined}
      placeholder={placeholder}
      hint={hint} />
  return <Action
    title={`Edit the limits of ${tube}`}
    submit='Save'
    needs={onTube('Alter', tube)}
    reload={reload}
    call={({ per, keyPer, keyRate, ...numbers }) =>
      api('PUT /tubes/:tube/limits', {
        tube,
        query: seen({ limits: shown?.limits }),
        body: {
          ...Object.fromEntries(Object.entries(numbers).map(([name, text]) => [name, numberOf(text)])),
          per,
          keyRate: numberOf(keyRate) ?? 0,
          keyPer
        }
      })}
    done={() => 'Saved the limits.'}>
    {({ rate, keyRate }) =>
      <>
        <Row>
          {field('concurrency', 'The most jobs that are active at once.')}
          {field('keyConcurrency', 'The same for each key.')}
        </Row>
        <Row>
          {field('rate', 'The most reservations in any period.')}
          {Number(rate) > 0 && <>
            <Input
              name='per'
              label='Period'
              initial={typedDuration(limits?.perMs)}
              placeholder='1s'
              hint='Up to 1d.' />
            {field('burst', 'What an idle tube saves up. The rate is then an average.', 'None')}
          </>}
        </Row>
        <Row>
          {field('keyRate', 'The reservations of each key in a period, evenly spaced.')}
          {Number(keyRate) > 0 && <>
            <Input
              name='keyPer'
              label='Key period'
              initial={typedDuration(limits?.keyPerMs)}
              placeholder='1s'
              hint='Up to 1d.' />
            {field('keyBurst', 'What an idle key saves up.', '1')}
          </>}
        </Row>
        {field('attemptsMax', 'A job that loses its worker or times out fails after this many attempts.')}
      </>}
  </Action>
}
