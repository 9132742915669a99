// Docker's bridge, and what Services need of it: a pod that reaches a pod of the same machine through a
// cluster IP gets the answer over the bridge alone, and knows it only if the kernel turns its address back on
// the way. It does so where packets on bridges pass netfilter. Docker has not seen to that since 27.3;
// whoever runs Kubernetes has to, and k3s does it by itself, as here.

import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';

const setting = '/proc/sys/net/bridge/bridge-nf-call-iptables';

/** Returns a function that turns the setting on again if something has turned it off, or has unloaded its module. */
export function keepBridgeNetfilter(log: (line: string) => void): () => void {
  const isOn = (): boolean => existsSync(setting) && readFileSync(setting, 'utf8').trim() === '1';
  let wasOn = isOn();
  return () => {
    if (wasOn && !isOn()) {
      log('warning: net.bridge.bridge-nf-call-iptables was turned off, but Services and NetworkPolicies need it; '
        + 'turning it on again (look for it in /etc/sysctl.d)');
      passBridgeThroughNetfilter(log);
    }
    wasOn = isOn();
  };
}

/** Says what to do where it can't be had. */
export function passBridgeThroughNetfilter(log: (line: string) => void): void {
  if (process.platform !== 'linux' || process.getuid?.() !== 0) return;
  try {
    if (!existsSync(setting)) spawnSync('modprobe', ['br_netfilter'], { stdio: 'ignore' });
    if (readFileSync(setting, 'utf8').trim() !== '1') writeFileSync(setting, '1');
  } catch {
    log('pods can\'t reach Services whose pods run on the same machine, and NetworkPolicies don\'t apply '
      + 'between them: load the kernel module br_netfilter and set net.bridge.bridge-nf-call-iptables to 1');
  }
}
