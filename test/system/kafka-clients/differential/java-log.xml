<!-- The Java consumer's debug log, which shows every fetch with its session, and why a partition is left out. -->
<Configuration status="error">
  <Appenders>
    <RollingFile name="file" fileName="${env:DEBUG_LOG}" filePattern="${env:DEBUG_LOG}.%i">
      <PatternLayout pattern="%d %p %m (%c{1})%n"/>
      <SizeBasedTriggeringPolicy size="50 MB"/>
      <DefaultRolloverStrategy max="3"/>
    </RollingFile>
  </Appenders>
  <Loggers><Root level="debug"><AppenderRef ref="file"/></Root></Loggers>
</Configuration>
