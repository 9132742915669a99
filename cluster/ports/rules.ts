// The port that tells when the node's rules have caught up with the routes, and who may still follow older ones.

export interface RulesPort {
  /** Replies true once the routes last given to the traffic port are in force, or false if they can't be loaded. */
  confirm(op: string): void;
  /** Replies false only if this node's pod is known to have no TCP connection to any of the cluster IPs. */
  findConnections(op: string, podIP: string, clusterIPs: readonly string[]): void;
}
