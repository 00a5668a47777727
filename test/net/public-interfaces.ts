/** A preload that makes the sockets of a test file do without Node's private interfaces. */
import { avoidedInterfaces, privateInterfaceNames } from '../../src/base/private-interfaces.ts'

for (const name of privateInterfaceNames) avoidedInterfaces.set(name, 'the test avoids it')
