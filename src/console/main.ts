/** The entry point of the console's process, which a broker starts for the first request for `/ui` or `/api`. */
import module from 'node:module'

// The compile cache covers only modules that are loaded after this call, hence the dynamic imports below.
module.enableCompileCache()

const [{ serveBroker }, { api }, { ui }] = await Promise.all([
  import('./child.ts'),
  import('./api/app.ts'),
  import('./ui-files.ts')
])
serveBroker({ api, pages: ui })
