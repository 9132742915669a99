// Limits of CSI volumes.

export const csiLimits = {
  /** Time for one call to a driver, as in the kubelet. Staging may have to format a disk. */
  driverTimeoutMs: 120_000,
  /** Time for one call to the CSI port, which also writes a record to disk. */
  callTimeoutMs: 150_000,
  /** A pod waits this long for its volume before it reports why. Most disks attach sooner. */
  mountPatienceMs: 15_000,
  /** After a restart of the peer, drivers have this long to register again before their CSINode entries go. */
  reregistrationMs: 15_000,
  /** A volume is published again at most this often, for a driver that asks for it. */
  republishMs: 30_000,
  /** How often a volume that waits for its node's removal is looked at again. Membership is not part of the state. */
  detachRecheckMs: 5_000,
  /** Time for a driver to unmount a volume while the peer is being removed. After that it is unmounted without the driver. */
  removalTimeoutMs: 30_000,
  /** Kubernetes' limits on a driver's name and on the id that it gives to a node, in characters. */
  driverNameLengthMax: 63,
  nodeIdLengthMax: 256,
} as const;
