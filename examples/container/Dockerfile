# Shoal in a container, for a computer that doesn't run Linux, such as a Mac. Build it in a checkout, after
# `npm run release -- --arch arm64`, or in any folder with a release's archive:
#
#     docker build --tag shoal --file examples/container/Dockerfile release
FROM debian:13
ARG TARGETARCH
# Shoal reads compose projects with Compose, and their images with Docker's command. The README's example needs Python.
RUN apt-get update && apt-get install --yes --no-install-recommends docker-cli docker-compose libatomic1 python3
ADD shoal-*-linux-$TARGETARCH.tar.gz /opt/
ENTRYPOINT ["/opt/shoal/bin/shoal"]
