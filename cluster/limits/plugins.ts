// Limits of the node's plugins: CSI drivers and device plugins.

export const pluginLimits = {
  /** The size of one gRPC message from a plugin, as in the kubelet. */
  messageBytesMax: 16 * 2 ** 20,
  /** A lost connection is dialed again this soon. The socket is local, so trying is cheap. */
  reconnectMs: 1_000,
  /** Time for a call on a registration socket, which is answered from memory. */
  registrationTimeoutMs: 10_000,
  /** The registry is read this often even without a change, which retries failed registrations. */
  rescanMs: 3_000,
  /** The delay between attempts to register one socket doubles up to this. */
  retryMsMax: 30_000,
  /** Sockets in the registry. A node has a handful of plugins. */
  socketsMax: 256,
} as const;
