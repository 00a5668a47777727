/** The entry point of the web console's process. A broker starts it when `/ui` or `/api` is first requested. */
import module from 'node:module'

// The compile cache covers only modules that are loaded after this call, hence the dynamic imports below.
module.enableCompileCache()

const [{ serveBroker }, { api }, { ui }] = await Promise.all([
  import('./child.ts'),
  import('./api/app.ts'),
  import('./ui-files.ts')
])
serveBroker({ api, pages: ui })
