/** The entry point of the console's process, which a broker starts for the first request for `/ui` or `/api`. */
import module from 'node:module'

// The cache covers only modules that are loaded after this call.
module.enableCompileCache()

const [{ serveBroker }, { api }, { ui }] = await Promise.all([
  import('./child.ts'),
  import('./api/app.ts'),
  import('./ui-files.ts')
])
serveBroker({ api, pages: ui })
