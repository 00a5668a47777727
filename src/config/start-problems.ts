/**
 * The settings that stop a start although each value is allowed: those that would open the broker without consent, and
 * those that another setting would leave without effect.
 */
import { formatAddress, isLoopback, parseAddress } from '../base/address.ts'
import { type BrokerConfig, type SettingName, settings } from './broker-settings.ts'
import { listenersOf } from './listeners.ts'

type IsGiven = (name: SettingName) => boolean

export function startProblems (config: BrokerConfig, isGiven: IsGiven): string[] {
  const { threads, threadsMin, threadAddresses } = config
  const rules: Array<[isBroken: boolean, problem: string]> = [
    [threads > 0 && threadsMin > threads, `min_threads: ${threadsMin} is more than threads, which is ${threads}`],
    [config.threadPort !== 0 && !threadAddresses, 'thread_port needs thread_addresses'],
    [
      threadAddresses && config.threadPlacement === 'packed' && isGiven('threadPlacement'),
      'thread_placement: packed contradicts thread_addresses; keep one of them'
    ],
    [config.advertisedRaftAddr !== '' && config.raftAddr === '', 'advertised_raft_addr needs raft_addr'],
    [
      config.alertsWebhooks.length > 0 && config.monitorIntervalMs === 0,
      'alerts.webhooks needs a monitor.interval above 0, or no alert is sent'
    ]
  ]
  return rules.filter(([isBroken]) => isBroken).map(([, problem]) => problem)
    .concat(isGiven('securityMode') ? [] : missingMode(config, isGiven))
}

/** Without a mode, a broker serves only its own machine, and takes no setting that looks as if it secured anything. */
function missingMode (config: BrokerConfig, isGiven: IsGiven): string[] {
  const exposed = [...listenersOf(config).map(({ bind }) => bind), parseAddress(config.raftAddr) ?? []].flat()
    .filter(({ host }) => !isLoopback(host)).map(formatAddress)
  const idle = [
    ...(Object.keys(settings) as SettingName[]).filter(name => isGiven(name) && String(config[name]) !== '')
      .map(name => settings[name].key).filter(key => key.startsWith('security.')),
    ...config.listeners.filter(({ auth, principal }) => auth ?? principal).map(({ name }) => `listener ${name}`)
  ]
  if (exposed.length === 0 && idle.length === 0) return []
  const danger = exposed.length > 0
    ? `anyone who reaches ${exposed.join(', ')} could read and delete all data`
    : `no client would have to log in, despite ${idle.join(', ')}`
  const folder = config.securityDir === '' ? ' --security-dir DIR/broker after "ringmq security init DIR HOST"' : ''
  return [
    `security.mode is not set, so ${danger}. To require a login, add --security on${folder}. ` +
    'To run without one, add --security off. In startBroker(), the option is securityMode'
  ]
}
