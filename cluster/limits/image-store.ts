// Limits of the image store, and of borrowing images from other nodes while a registry is down.

export const imageStoreLimits = {
  /** Nodes that keep each pushed image. It then survives as many failures as five voters do. */
  copies: 3,
  /** A node may be unreachable this long before its copies are made again elsewhere. Most restarts are shorter. */
  absenceMsMax: 60_000,
  /** Every member keeps a record of about 2 kB for each image, and a smaller one for each tag. */
  imagesMax: 2_000,
  tagsMax: 4_000,
  /** The part of each that one namespace may take. */
  namespaceShare: 1 / 4,
  /** Registries' digests of pushed images. Beyond this, a new image is found only by its tags and its own digest. */
  aliasesMax: 8_000,
  /** The indexes and manifests that a push sends to prove those digests. Real ones have a few kilobytes. */
  manifestsMax: 24,
  manifestLengthMax: 64 * 1024,
  /** Earlier images that a tag remembers for `kubectl rollout undo`. A workload keeps ten revisions by default. */
  formerImagesMax: 32,
  /** Docker's own limit is lower. With these two, a record stays under 250 kB. */
  layersMax: 128,
  platformsMax: 16,
  /** Unpacked. A larger size is a mistake in the archive. */
  layerBytesMax: 2 ** 38,
  /** Manifests and configurations are read into memory. Registries allow the same. */
  documentBytesMax: 4 * 2 ** 20,
  /** The index of an archive is kept in memory. An image has up to four entries for each layer. */
  archiveEntriesMax: 50_000,
  /** Nodes that may fail to make a copy before no others are tried, because the cause then lies elsewhere. */
  failuresMax: 6,
  /** The pause before a node tries a failed copy again. */
  retryMs: 20_000,
  /** Images that a node copies at a time. With two, a large repair doesn't hold up a push. */
  copiesInFlightMax: 2,
  /** Uploads and downloads that one peer serves at a time. Each takes a few megabytes of buffers. */
  transfersMax: 16,
  /** The longest copy or upload: 50 GB at 20 Mbit/s. */
  transferMsMax: 6 * 3_600_000,
  /** A transfer that moves nothing for this long is given up. */
  silenceMsMax: 60_000,
  /** How long a node has to accept a connection, or to say whether it has an image. */
  connectMs: 5_000,
  /** An engine may prepare a large export on disk before it sends the first byte. */
  exportSilenceMsMax: 600_000,
  /** Layers of an unfinished push are kept this long, so that the next attempt needn't send them again. */
  uploadKeptMs: 3_600_000,
  /** An image without a tag is removed after this, unless a pod or a workload names its digest. */
  untaggedKeptMs: 3_600_000,
  /** How often a node looks for missing and expired files. It lists one directory. */
  sweepMs: 60_000,
  /** Nodes that are asked for an image whose registry is down. Those that run it come first. */
  lendersMax: 32,
  /** Registry pulls that a node remembers, and credentials for each. The oldest are forgotten. */
  pullsMax: 1_000,
  grantsMax: 32,
} as const;
