/**
 * A cluster of the last release is upgraded and secured while a producer works: `migrate`, users, `on`, then a new
 * certificate and a new cluster secret. No send fails, and every acknowledged message is there once.
 */
import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { connect } from 'node:tls'
import t from 'tap'
import { securityLevel } from '../../src/base/versions.ts'
import { rotateSecret } from '../../src/cli/security/secret-rotation.ts'
import { RingMQ, type RingMQOptions } from '../../src/index.ts'
import { temporaryFolder } from '../broker/kit.ts'
import { openRelease, withoutRelease } from '../compat/50de253/release.ts'
import { securityFolder } from '../security/kit.ts'
import { until } from '../until.ts'
import { Cluster } from './cluster.ts'
import { sleep } from './cluster-client.ts'
import { openNetwork } from './network.ts'
