// The official tests that are not run or not counted, by key, with the reason.

const tokenSecret = 'waits for a token Secret, which Kubernetes has not created since 1.24';
const outsideImage = 'pulls a nonexistent image from an outside registry';

export const exceptions: ReadonlyMap<string, string> = new Map([
  ['ServiceAccounts should mount an API token into pods', tokenSecret],
  ['ServiceAccounts should allow opting out of API token automount', tokenSecret],
  [
    'Daemon set should update pod when spec was updated and update strategy is RollingUpdate',
    'expects `creationTimestamp: null` in a ControllerRevision, and so fails on Kubernetes 1.34 too',
  ],
  ['Daemon set should rollback without unnecessary restarts', outsideImage],
  ['Deployment deployment should support proportional scaling', outsideImage],
  ['Deployment deployment should support rollover', outsideImage],
  ['DNS should provide DNS for ExternalName services', 'resolves outside names'],
  ['DNS should support configurable pod DNS nameservers', 'names an outside DNS server'],
]);

/** This test is run, but never counts as a pass: it races with the node's own status writes. */
export const racyTest = 'Pods should run through the lifecycle of Pods and PodStatus';
