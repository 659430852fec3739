# swarmd and sessionctl as static binaries on an empty image, with the web app and root certificates.
#
# GO_IMAGE is where they are built: any image with Go at /usr/local/go/bin or on PATH, a shell, and root
# certificates in /etc/ssl/certs/ca-certificates.crt, which the final image then trusts. Where no registry can
# be reached, ./standin-go-image.sh makes one from this machine's toolchain. GOPROXY is passed on to go.
# COMPRESS=false leaves out the web app's Brotli files, which take minutes and help only over a real network.
ARG GO_IMAGE=golang

FROM ${GO_IMAGE} AS build
ARG GOPROXY
ENV CGO_ENABLED=0 GOFLAGS=-trimpath
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
RUN go build -ldflags "-s -w" -o /out/ ./cmd/swarmd ./cmd/sessionctl
ARG COMPRESS=true
RUN if [ "$COMPRESS" = true ]; then /out/swarmd web build --out /web; else /out/swarmd web build --out /web --no-compress; fi
RUN mkdir /skeleton && mkdir -m 1777 /skeleton/tmp

FROM scratch
COPY --from=build /skeleton/ /
# A node verifies its certificate authority, push services and other nodes' web endpoints with these.
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /out/ /usr/bin/
COPY --from=build /web/ /usr/share/swarmd/web/
USER 65532:65532
ENTRYPOINT ["/usr/bin/swarmd"]
CMD ["run"]
