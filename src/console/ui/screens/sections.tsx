/** The sections of the web console, each with its entry in the navigation and the screens under its URL path. */
import type { VNode } from 'preact'
import type { IconName } from '../components/icon.tsx'
import { Access } from './access/access.tsx'
import { Alerts } from './alerts.tsx'
import { BrokerList } from './brokers/broker-list.tsx'
import { Broker } from './brokers/broker.tsx'
import { TopicDefaults } from './brokers/topic-defaults.tsx'
import { Connections } from './connections.tsx'
import { DeadLetters, DeadLettersOfGroup } from './dead-letters.tsx'
import { DelayedTopics } from './delayed.tsx'
import { GroupList } from './groups/group-list.tsx'
import { Group } from './groups/group.tsx'
import { TubeList } from './jobs/tube-list.tsx'
import { Tube } from './jobs/tube.tsx'
import { Overview } from './overview.tsx'
import { AllSchedules } from './schedules/schedule-list.tsx'
import { TopicList } from './topics/topic-list.tsx'
import { Topic } from './topics/topic.tsx'
import { Transactions } from './transactions.tsx'

export interface Section {
  /** The segment of the URL path that follows `/ui`. */
  readonly path: string
  readonly title: string
  readonly icon: IconName
  /** The heading that the navigation shows above this section. */
  readonly heading?: string
  /** Returns the screen to show, given the URL path segments that follow the section's own. */
  readonly screen: (first?: string, second?: string) => VNode
}

export const sections: readonly Section[] = [
  { path: '', title: 'Overview', icon: 'overview', screen: () => <Overview /> },
  { path: 'alerts', title: 'Alerts', icon: 'bell', screen: tab => <Alerts tab={tab} /> },
  {
    heading: 'Streams',
    path: 'topics',
    title: 'Topics',
    icon: 'topics',
    screen: (name, tab) => name === undefined ? <TopicList /> : <Topic key={name} name={name} tab={tab} />
  },
  {
    path: 'groups',
    title: 'Consumer groups',
    icon: 'groups',
    screen: (name, tab) => name === undefined ? <GroupList /> : <Group key={name} name={name} tab={tab} />
  },
  { path: 'transactions', title: 'Transactions', icon: 'transactions', screen: () => <Transactions /> },
  { heading: 'Queues', path: 'delayed', title: 'Delayed', icon: 'clock', screen: () => <DelayedTopics /> },
  {
    path: 'jobs',
    title: 'Jobs',
    icon: 'jobs',
    screen: (name, tab) => name === undefined ? <TubeList /> : <Tube key={name} name={name} tab={tab} />
  },
  { path: 'schedules', title: 'Schedules', icon: 'calendar', screen: () => <AllSchedules /> },
  {
    path: 'dead-letters',
    title: 'Dead letters',
    icon: 'letter',
    screen: (topic, group) =>
      group === undefined ? <DeadLetters /> : <DeadLettersOfGroup topic={topic!} group={group} />
  },
  {
    heading: 'Cluster',
    path: 'brokers',
    title: 'Brokers',
    icon: 'brokers',
    screen: (id, tab) =>
      id === undefined ? <BrokerList /> : id === 'defaults' ? <TopicDefaults /> : <Broker id={Number(id)} tab={tab} />
  },
  { path: 'connections', title: 'Connections', icon: 'connections', screen: () => <Connections /> },
  { path: 'access', title: 'Access', icon: 'shield', screen: tab => <Access tab={tab} /> }
]
