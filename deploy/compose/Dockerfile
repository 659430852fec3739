# swarmd and sessionctl as static binaries on an empty image, with the web app and root certificates.
#
# GO_IMAGE is where they are built: any image with Go at /usr/local/go/bin or on PATH, a shell, and root
# certificates in /etc/ssl/certs/ca-certificates.crt, which the final image then trusts. GOPROXY is passed on to go.
# COMPRESS=false leaves out the web app's Brotli files, which take minutes and help only over a real network.
ARG GO_IMAGE=golang:1.27.5

FROM ${GO_IMAGE} AS build
ARG GOPROXY
ENV CGO_ENABLED=0 GOFLAGS=-trimpath
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
RUN go build -ldflags "-s -w" -o /image/usr/bin/ ./cmd/swarmd ./cmd/sessionctl
ARG COMPRESS=true
RUN if [ "$COMPRESS" != true ]; then flags=--no-compress; fi; \
    /image/usr/bin/swarmd web build --out /image/usr/share/swarmd/web $flags
# A node verifies its certificate authority, push services and other nodes' web endpoints with these.
RUN mkdir -p /image/etc/ssl/certs && cp /etc/ssl/certs/ca-certificates.crt /image/etc/ssl/certs/
RUN mkdir -m 1777 /image/tmp

# deploy/testcluster makes /image with the machine's Go, and runs only this stage.
FROM scratch
COPY --from=build /image/ /
USER 65532:65532
ENTRYPOINT ["/usr/bin/swarmd"]
CMD ["run"]
