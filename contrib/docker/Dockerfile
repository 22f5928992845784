# docker build -f contrib/docker/Dockerfile -t syncsh .
FROM golang:1.27 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG VERSION
RUN CGO_ENABLED=0 go build -trimpath -pgo=cmd/syncsh/cpu.pgo -ldflags "-s -w -X main.version=$VERSION" -o /out/bin/syncsh ./cmd/syncsh \
 && mkdir -m 700 /out/data \
 && mkdir /out/licenses && cp LICENSE /out/licenses && go run ./contrib/licenses linux >/out/licenses/THIRD_PARTY_LICENSES

FROM scratch
LABEL org.opencontainers.image.description="A replicated in-memory database whose transactions are Lua methods"
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /out/bin /bin
COPY --from=build /out/licenses /licenses
COPY --from=build --chown=65532:65532 /out/data /data
USER 65532:65532
# Other machines reach this address: the node starts only with SYNCSH_KEY_FILE, or with
# SYNCSH_INSECURE=true for a network where everybody is trusted.
ENV PATH=/bin SYNCSH_ADDR=:7400 SYNCSH_DATA=/data
VOLUME /data
EXPOSE 7400/tcp 7400/udp
# Judges this node, not the cluster. It authenticates with SYNCSH_KEY_FILE. A large state takes
# minutes to load; the start period ends with the first check that succeeds.
HEALTHCHECK --interval=10s --timeout=5s --start-period=30m CMD ["syncsh", "status", "--ready", "-c", "127.0.0.1:7400", "--timeout", "3s"]
ENTRYPOINT ["syncsh"]
CMD ["node"]
