# Shoal in a container, for a computer that doesn't run Linux, such as a Mac. Build it from a folder with one archive of
# a release, which must be for this computer's processor:
#
#     docker build --tag shoal --file examples/container/Dockerfile FOLDER
FROM debian:13
# Shoal reads compose projects with Compose, and their images with Docker's command. The README's example needs Python.
RUN apt-get update && apt-get install --yes --no-install-recommends docker-cli docker-compose libatomic1 python3
ADD shoal-*-linux-*.tar.gz /opt/
# This fails if the archive is for another processor.
RUN ["/opt/shoal/bin/node", "--version"]
ENTRYPOINT ["/opt/shoal/bin/shoal"]
