/** Follows the guides that use Kafka's Java libraries. test/system/stream-processors and test/system/kafka-clients run those through failures. */
import t from 'tap'
import { lightJavaFlags } from '../../../support/programs/jvm.ts'
import { examples, quickWorker } from '../../stream-processors/java.ts'
import { classpathOf } from '../../stream-processors/libraries.ts'
import { followGuide } from './follow.ts'

const [libraries] = (await classpathOf('ecosystem')).split(':')
const quickSettings = Object.entries(quickWorker).map(setting => setting.join('=')).join('\n')

// Maven has Kafka's libraries but not its start scripts, so these are written here. The copies of the examples get
// the ports that followGuide replaces with free ones; the brackets keep it from replacing the pattern too.
const before = `
export KAFKA=~/kafka JDK_JAVA_OPTIONS="-Xmx256m ${lightJavaFlags.join(' ')} -Djava.io.tmpdir=$HOME"
mkdir -p $KAFKA/bin
ln -s '${libraries}' $KAFKA/libs
start_script () { printf '#!/bin/sh\\nexec java -cp "$KAFKA/libs/*" %s "$@"\\n' $2 > $KAFKA/bin/$1; }
start_script connect-distributed.sh org.apache.kafka.connect.cli.ConnectDistributed
start_script connect-mirror-maker.sh org.apache.kafka.connect.mirror.MirrorMaker
chmod +x $KAFKA/bin/*
cp -r '${examples}' ~/examples
sed -i 's/:19092$/:9093/; t; s/:909[2]$/:9092/; t; s/:8083$/:3000/' ~/examples/*.properties
echo '${quickSettings}' | tee -a ~/examples/{connect-worker,from-kafka}.properties
`
const replace = { 'node_modules/ringmq/examples/kafka': '~/examples', ':8083/': ':3000/' }

// A second RingMQ broker is the source, because it starts much faster. test/system/stream-processors/mirror.ts copies from Kafka.
const source = `
RINGMQ_BIND_PORT=9093 RINGMQ_JOBS_PORT=9094 ringmq broker --data-dir ~/source & disown
until RINGMQ_BROKER=127.0.0.1:9093 ringmq produce orders 'a lamp'; do sleep 0.2; done
`

await followGuide(t, 'docs/guides/java.md', {
  before: `${before}export CLASSPATH="$KAFKA/libs/*"`,
  follows: heading => heading.startsWith('Order by key')
})
await followGuide(t, 'docs/guides/stream-processing.md', { before, replace })
// test/trials/from-kafka follows the rest of this page.
await followGuide(t, 'docs/guides/from-kafka.md', {
  before: before + source,
  replace,
  follows: heading => heading.includes('MirrorMaker')
})
