# A broker from the package that `npm pack` writes: docs/operations/install.md, "In a container".
FROM node:26-slim
COPY ringmq-*.tgz /tmp/ringmq.tgz
RUN npm install --global /tmp/ringmq.tgz && rm /tmp/ringmq.tgz && install --directory --owner node /data
USER node
ENV RINGMQ_BIND_ADDR=0.0.0.0 RINGMQ_DATA_DIR=/data
VOLUME /data
EXPOSE 9092 11300
ENTRYPOINT ["ringmq"]
CMD ["broker"]
