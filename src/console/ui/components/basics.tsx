/** The small parts that every screen uses. */
import { type ComponentChildren, createContext, type VNode } from 'preact'
import { useContext } from 'preact/hooks'
import type { Gap } from '../../api/schemas/common.ts'
import { nowMs } from '../state/clock.ts'
import { count, dateTime, type Known, percent, relative, sentence, unknown } from '../text/format.ts'
import { Icon, type IconName } from './icon.tsx'

export type Tone = 'good' | 'info' | 'warning' | 'bad'

export interface Parent {
  readonly children?: ComponentChildren
}

export interface ButtonProps extends Parent {
  readonly onClick: () => void
  readonly icon?: IconName | undefined
  readonly kind?: 'primary' | 'danger' | 'quiet' | undefined
  /** The accessible name, where the text alone would be ambiguous or there is none. */
  readonly label?: string | undefined
  readonly title?: string | undefined
  readonly disabled?: boolean | undefined
}

export function Button ({ onClick, icon, kind, label, title, disabled, children }: ButtonProps): VNode {
  return <button
    type='button'
    class={`button ${kind ?? ''}`}
    aria-label={label}
    title={title ?? label}
    disabled={disabled}
    onClick={onClick}>
    {icon && <Icon name={icon} />}
    {children}
  </button>
}

export function Badge ({ tone, children }: Parent & { tone?: Tone | undefined }): VNode {
  return <span class={`badge ${tone ?? ''}`}>{children}</span>
}

export function Notice (
  { tone, title, action, children }: Parent & { tone: Tone, title?: string, action?: ComponentChildren }
): VNode {
  return <div class={`notice ${tone}`} role={tone === 'bad' ? 'alert' : undefined}>
    <Icon name={tone} />
    <div>{title !== undefined && <strong>{title}{' '}</strong>}{children}</div>
    {action}
  </div>
}

export function Card (
  { title, hint, actions, children }: Parent & { title?: string, hint?: ComponentChildren, actions?: ComponentChildren }
): VNode {
  return <section class='card'>
    {title !== undefined && <header>
      <div>
        <h2>{title}</h2>
        {hint && <p class='muted'>{hint}</p>}
      </div>
      {actions && <div class='actions'>{actions}</div>}
    </header>}
    {children}
  </section>
}

/** Whether the response that is being shown has gaps. `Loaded` provides it. */
export const HasGaps = createContext(false)

interface EmptyProps extends Parent {
  readonly icon: IconName
  readonly title: string
  readonly action?: ComponentChildren
  /** Whether the text is true whatever the surrounding response lacks. */
  readonly isCertain?: boolean
}

/** Stands in for an empty list, and says what to do next. If the response has gaps, the list may not be empty. */
export function Empty ({ icon, title, action, isCertain, children }: EmptyProps): VNode {
  if (useContext(HasGaps) && !isCertain) {
    return <Empty icon='warning' title='Unknown' isCertain>Nothing was found, but a part of the data is missing.</Empty>
  }
  return <div class='empty'>
    <span class='emblem'>
      <Icon name={icon} />
    </span>
    <strong>{title}</strong>
    {children && <p>{children}</p>}
    {action}
  </div>
}

export function Stats ({ children }: Parent): VNode {
  return <dl class='stats'>{children}</dl>
}

interface StatProps extends Parent {
  readonly label: string
  readonly note?: ComponentChildren
  readonly tone?: Tone | false | undefined
  /** The data that the response lacked. If there is any, the figure is marked as incomplete. */
  readonly gaps?: readonly Gap[] | undefined
}

export function Stat ({ label, note, tone, gaps: [gap] = [], children }: StatProps): VNode {
  return <div>
    <dt>{label}</dt>
    <dd class={`figure ${tone || ''}`}>{children}</dd>
    {note && <dd class='muted'>{note}</dd>}
    {gap && <dd title={sentence(gap.detail)}>
      <Badge tone='warning'>Incomplete</Badge>
    </dd>}
  </div>
}

/** Lists labelled values, and leaves out those that are not known. */
export function Facts ({ facts }: { facts: Readonly<Record<string, ComponentChildren>> }): VNode {
  const known = Object.entries(facts).filter(([, value]) => value !== undefined && value !== null && value !== false)
  return <dl class='facts'>
    {known.map(([label, value]) =>
      <div key={label}>
        <dt>{label}</dt>
        <dd>{value}</dd>
      </div>
    )}
  </dl>
}

/** Shows a time as its distance from now. */
export function Time ({ ms }: { ms: Known }): VNode {
  return ms === null || ms === undefined ? <>{unknown}</> : <span title={dateTime(ms)}>{relative(ms, nowMs())}</span>
}

export function Meter ({ share, tone, children }: Parent & { share: number, tone?: Tone | false | undefined }): VNode {
  return <span class={`meter ${tone || ''}`}>
    <span class='track'>
      <span style={{ width: `${Math.min(share || 0, 1) * 100}%` }} />
    </span>
    <span>{children ?? percent(share)}</span>
  </span>
}

/** A row of toggle buttons with which the user chooses one of a few views of the same data. */
export function Segments<Value extends string> ({ label, options, value, onChange, countOf }: {
  label: string
  options: Readonly<Partial<Record<Value, string>>>
  value: Value
  onChange: (value: Value) => void
  countOf?: (value: Value) => Known
}): VNode {
  return <div class='segments' role='group' aria-label={label}>
    {(Object.keys(options) as Value[]).map(option =>
      <button key={option} type='button' aria-pressed={option === value} onClick={() => onChange(option)}>
        {options[option]}
        {countOf && <>
          {' '}
          <span class='count'>{count(countOf(option))}</span>
        </>}
      </button>
    )}
  </div>
}
