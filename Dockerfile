# A broker from the package that `npm pack` writes: docs/operations/install.md, "In a container".
# The tests run on this exact version of Node.js: docs/reference/platforms.md.
FROM node:26.15.1-slim
COPY ringmq-*.tgz /tmp/ringmq.tgz
# The S3 client is an optional dependency, which backups and tiered storage in a bucket need.
RUN npm install --global /tmp/ringmq.tgz @aws-sdk/client-s3@3.1194.0 && rm /tmp/ringmq.tgz
# A new volume takes the owner and mode of its folder. OpenShift runs images as an arbitrary user of group 0.
RUN install --directory --owner node --group 0 --mode 775 /data /backups /archive
# The user `node`. Kubernetes can verify runAsNonRoot only for a number.
USER 1000
# Flags, variables and a configuration file override these. With this address, a broker needs --security on or off.
ENV RINGMQ_DEFAULT_BIND_ADDR=0.0.0.0 RINGMQ_DEFAULT_DATA_DIR=/data
VOLUME /data
EXPOSE 9092 11300
ENTRYPOINT ["ringmq"]
CMD ["broker"]
