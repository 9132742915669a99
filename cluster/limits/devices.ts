// Limits of device plugins.

export const deviceLimits = {
  /** Time for one call to a plugin, which may reset a device. It is the kubelet's for PreStartContainer. */
  callTimeoutMs: 30_000,
  /** Time for all calls that one container needs, including its wait for other containers' calls. */
  allocateTimeoutMs: 120_000,
  /** A plugin may register before its socket answers. It is dialed this often, `pluginLimits.reconnectMs` apart. */
  dialsMax: 10,
  /** A resource stays in the node's capacity for this long without its plugin, as in the kubelet. */
  absenceMs: 5 * 60_000,
  /** Resources on one node. Each is a line in its Node object. */
  resourcesMax: 128,
  /** The size of a CDI specification. NVIDIA's for eight GPUs has about 50 kB. */
  cdiFileBytesMax: 2 ** 20,
} as const;
