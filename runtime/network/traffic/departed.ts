// Keeps a pod isolated after it has left the plan. A force-deleted pod runs on until its containers have stopped,
// and an address without rules is open.

import type { AddressedPod } from '../nftables/pods.ts';

/** Adds such pods to the current ones. `probe` is the path probes' address, which a pod of an earlier release may have had. */
type WithDeparted = (pods: readonly AddressedPod[], probe?: string | null) => readonly AddressedPod[];

/** Remembers at most one pod for each address of the subnet. */
export function rememberIsolation(): WithDeparted {
  const closed = new Map<string, AddressedPod>();
  return (pods, probe) => {
    for (const { ip } of pods) closed.delete(ip);
    const all = [...pods, ...closed.values()];
    for (const { uid, ip, ingress, egress } of pods) {
      if ((ingress !== null || egress !== null) && ip !== probe) {
        closed.set(ip, { uid, ip, hostPorts: [], ingress: ingress && [], egress: egress && [] });
      }
    }
    return all;
  };
}
