// Makes 127.0.0.11, where Docker's containers find their resolver, lead to cluster DNS inside one pod's namespace.

const address = '127.0.0.11';

/** For `ip -batch`. Queries then leave from the pod's own address, so no loopback address ever crosses its interface. */
export const resolverRoute = (podIP: string): string =>
  `route replace local ${address} dev lo src ${podIP} table local`;

/** For `nft -f`. */
export const resolverRules = (gateway: string): string =>
  'table ip shoal-resolver { chain output { type nat hook output priority -100; ' +
  `ip daddr ${address} meta l4proto { tcp, udp } th dport 53 dnat to ${gateway}; }; }`;
