import t from 'tap'
import { brokerConfig } from '../../src/config/config.ts'

t.test('a port for clients that raft_addr has too is refused', async t => {
  const settings = { bindAddr: '127.0.0.1', raftAddr: '127.0.0.1:7000' }
  t.throws(() => brokerConfig({ ...settings, jobsPort: 7000 }), /jobs_port has it too/)
  t.throws(() => brokerConfig({ ...settings, bindPort: 7000 }), /bind_port has it too/)
  for (const bindAddr of ['0.0.0.0', 'localhost']) {
    t.throws(() => brokerConfig({ ...settings, bindAddr, jobsPort: 7000 }), /jobs_port has it too/)
  }
  t.doesNotThrow(() => brokerConfig({ ...settings, bindAddr: '127.0.0.2', bindPort: 7000 }), 'another interface')
})
