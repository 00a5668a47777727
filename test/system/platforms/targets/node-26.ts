import { environment, root, run } from '../../package/kit.ts'
import { testSecuredRound } from '../secured-round.ts'
import type { Target } from '../target.ts'
import { imageNode, installNode } from '../tools.ts'

export const target: Target = {
  about: "the Node.js of the Dockerfile's image",
  isLight: true,
  async run (t) {
    const node = await installNode(imageNode)
    for (const file of ['test/net/tls/client-ports.test.ts', 'test/net/proxied-connections.test.ts']) {
      await t.resolves(run(node, [file], { cwd: root, env: environment, timeout: 300_000 }), file)
    }
    await testSecuredRound(t, { node, brokerCount: 1, isPublic: false, steps: ['hello'] })
  }
}
