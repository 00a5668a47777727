/** The console's process with the routes of echo-apps.ts. */
import { serveBroker } from '../../src/console/child.ts'
import { echoApps } from './echo-apps.ts'

serveBroker(echoApps)
