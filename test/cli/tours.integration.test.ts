/**
 * The tours of the description that this project began with, word for word, with `ringmq` for the names of its two
 * programs. Only the ports are others, as somebody else may use these.
 */
import { existsSync } from 'node:fs'
import t, { type Test } from 'tap'
import { EtcdServer, withoutEtcd } from '../net/discovery/kit.ts'
import { freePort } from '../support/ports.ts'
import { type Run, ringmq, type Running, startRingmq } from './kit.ts'

const brokerYaml = `# Broker 基础配置
node_id: "broker-1"
bind_addr: "0.0.0.0"
bind_port: 9092
data_dir: "./data/broker-1"

# Raft 配置
raft:
  rtt_millisecond: 200
  heartbeat_rtt: 5
  election_rtt: 10
  check_quorum: true
  snapshot_entries: 10000
  compaction_overhead: 5000
  max_in_mem_log_size: 67108864  # 64MB
  controller_group_id: 1
  controller_snapshot_freq: 1000

# 服务发现配置
discovery:
  type: "memory"  # 单节点使用内存模式
  endpoints: []
  timeout: "5s"

# 性能配置
performance:
  max_batch_size: 500
  max_batch_bytes: 1048576  # 1MB
  batch_timeout: "10ms"
  write_cache_size: 33554432  # 32MB
  read_cache_size: 67108864   # 64MB
  connection_pool_size: 100
  connection_idle_timeout: "5m"

# 功能开关
compression_enabled: true
compression_type: "snappy"
compression_threshold: 1024
deduplication_enabled: true
deduplication_ttl: 24
deduplication_max_size: 100000
`

const singleNode = `
# 启动单节点 Broker
ringmq broker -node-id=broker-1 -bind-addr=127.0.0.1 -bind-port=9092 -data-dir=./data/broker-1 -log-dir=./logs -discovery-type=memory
`

const cluster = `
# 3. 启动第一个 Broker 节点
ringmq broker \\
  -node-id=broker1 \\
  -bind-addr=127.0.0.1 \\
  -bind-port=9092 \\
  -raft-addr=127.0.0.1:7001 \\
  -data-dir=./data/broker1 \\
  -log-dir=./data/broker1/logs \\
  -discovery-type=etcd \\
  -discovery-endpoints=127.0.0.1:2379

# 4. 启动第二个 Broker 节点
ringmq broker \\
  -node-id=broker2 \\
  -bind-addr=127.0.0.1 \\
  -bind-port=9093 \\
  -raft-addr=127.0.0.1:7002 \\
  -data-dir=./data/broker2 \\
  -log-dir=./data/broker2/logs \\
  -discovery-type=etcd \\
  -discovery-endpoints=127.0.0.1:2379

# 5. 启动第三个 Broker 节点
ringmq broker \\
  -node-id=broker3 \\
  -bind-addr=127.0.0.1 \\
  -bind-port=9094 \\
  -raft-addr=127.0.0.1:7003 \\
  -data-dir=./data/broker3 \\
  -log-dir=./data/broker3/logs \\
  -discovery-type=etcd \\
  -discovery-endpoints=127.0.0.1:2379 \\
  -enable-follower-read
`

const clientJson = `{
  "broker_addrs": ["localhost:9092", "localhost:9093", "localhost:9094"],
  "timeout": "10s",
  "log_file": "logs/client.log",
  "command": {
    "type": "produce",
    "topic": "test-topic",
    "partition": 0,
    "message": "Hello World from Go-Queue!",
    "offset": 0,
    "count": 5
  }
}
`

const basicCommands = `
# 创建主题
ringmq -config=client.json -cmd=create-topic -topic=my-topic -partitions=3 -replicas=2

# 发送消息
ringmq -config=client.json -cmd=produce -topic=my-topic -partition=0 -message="Hello World" -count=10

# 消费消息
ringmq -config=client.json -cmd=consume -topic=my-topic -partition=0 -offset=0

# 列出主题
ringmq -config=client.json -cmd=list-topics

# 获取主题信息
ringmq -config=client.json -cmd=describe-topic -topic=my-topic

# 删除主题
ringmq -config=client.json -cmd=delete-topic -topic=my-topic
`

const advancedCommands = `
# 指定 Broker 地址（覆盖配置文件）
ringmq -broker=localhost:9092 -cmd=produce -topic=test -message="Direct broker"

# 设置日志文件（覆盖配置文件）
ringmq -log=./logs/client.log -cmd=consume -topic=test -partition=0

# 批量发送消息
ringmq -cmd=produce -topic=test -partition=0 -count=1000 -message="Batch message"

# 指定副本数和分区数创建主题
ringmq -cmd=create-topic -topic=new-topic -partitions=5 -replicas=3

# 从指定偏移量开始消费
ringmq -cmd=consume -topic=test -partition=0 -offset=100 -count=50
`

/** Lines as a shell sees them. */
const commandsOf = (text: string): string[] =>
  text.replaceAll(/\\\n\s*/g, '').split('\n').filter(line => line.startsWith('ringmq '))

class Tour {
  readonly #t: Test
  readonly #ports: ReadonlyMap<string, string>
  readonly folder: string

  private constructor (t: Test, ports: ReadonlyMap<string, string>) {
    this.#t = t
    this.#ports = ports
    this.folder = t.testdir({ 'broker.yaml': this.here(brokerYaml), 'client.json': this.here(clientJson) })
  }

  static async begin (t: Test, etcdPort = 0): Promise<Tour> {
    const ports = new Map([['2379', String(etcdPort)]])
    for (const port of ['7001', '7002', '7003', '9092', '9093', '9094']) ports.set(port, String(await freePort()))
    return new Tour(t, ports)
  }

  /** The text with the ports of this tour. */
  here (text: string): string {
    return text.replaceAll(/\b(2379|700[123]|909[234])\b/g, port => this.#ports.get(port)!)
  }

  async startBroker (command: string, env: Readonly<Record<string, string>> = {}): Promise<Running> {
    const broker = startRingmq(this.here(command).split(' ').slice(1), {
      cwd: this.folder,
      env: { RINGMQ_JOBS_PORT: '0', ...env }
    })
    this.#t.teardown(async () => await broker.end('SIGKILL'))
    await broker.until(/ is ready on /)
    return broker
  }

  /** The program's own default is the port that the tour names. */
  async run (command: string): Promise<Run> {
    const env: Record<string, string> = /-(config|broker)=/.test(command)
      ? {}
      : { RINGMQ_BROKER: this.here('127.0.0.1:9092') }
    return await ringmq([], { cwd: this.folder, env, script: this.here(command).replace(/^ringmq/, '"$0" "$@"') })
  }

  async runAll (text: string, outputs: readonly RegExp[]): Promise<void> {
    const commands = commandsOf(text)
    this.#t.equal(commands.length, outputs.length)
    for (const [i, command] of commands.entries()) {
      const { code, stdout, stderr } = await this.run(command)
      this.#t.match({ code, stdout: stdout.toString(), stderr }, { code: 0, stdout: outputs[i]! }, command)
    }
  }
}

const ofTest = [
  /^produced 1 message /,
  /^Direct broker\n$/,
  /^produced 1000 messages /,
  /^created topic new-topic: 5 partitions, \d replicas?\n$/,
  /^(Batch message\n){50}$/
]

t.test('a single node', async t => {
  const tour = await Tour.begin(t)
  const [command] = commandsOf(singleNode)
  const first = await tour.startBroker(command!)
  t.ok(existsSync(`${tour.folder}/logs`))
  await tour.runAll(advancedCommands.replace('-replicas=3', '-replicas=1'), ofTest)
  t.equal(await first.end('SIGTERM'), 0)
  const second = await tour.startBroker(`${command} -config=broker.yaml`)
  t.match(
    (await tour.run('ringmq -cmd=consume -topic=test -count=1')).stdout.toString(),
    /^Direct broker\n$/,
    'with the file of the tour all is there again'
  )
  t.equal(await second.end('SIGTERM'), 0)
})

t.test('a cluster with etcd', withoutEtcd === undefined ? {} : { skip: withoutEtcd }, async t => {
  const { endpoint } = await EtcdServer.start(t)
  const tour = await Tour.begin(t, Number(endpoint.split(':')[1]))
  const brokers: Running[] = []
  // An election on a busy machine would take up an offset.
  const env = { RINGMQ_RAFT_ELECTION_RTT: '40' }
  for (const command of commandsOf(cluster)) brokers.push(await tour.startBroker(command, env))
  await tour.runAll(basicCommands, [
    /^created topic my-topic: 3 partitions, 2 replicas\n$/,
    /^produced 10 messages .* 0:9\n$/,
    // As many as the file says.
    /^(Hello World\n){5}$/,
    /│ my-topic +│ 3 +│ 2 +│/,
    /^topic my-topic .* 3 partitions\n/,
    /^deleted topic my-topic\n$/
  ])
  await tour.runAll(advancedCommands, ofTest)
  t.match(
    (await tour.run('ringmq -config=client.json')).stdout.toString(),
    /^produced 5 messages .* to test-topic /,
    'the file names a command of its own'
  )
  for (const broker of brokers) t.equal(await broker.end('SIGTERM'), 0)
})
