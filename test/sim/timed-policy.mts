// A policy for tests of the lab. It moves the first replica to node-3 after `afterMs`, or once node-2 has failed.

export default ({ parameters: { afterMs }, nowMs, failuresOf }) => ({
  plan({ applications }) {
    const isDue = afterMs === undefined ? failuresOf('node-2').length > 0 : nowMs() >= afterMs;
    return isDue ? [{ pod: applications[0].ready[0].pod, to: 'node-3' }] : [];
  },
});
