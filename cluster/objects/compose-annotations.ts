// Annotations that `shoal deploy` keeps on a project's workloads.

/** On a Deployment that was stopped by setting its replicas to 0: how many it had. */
export const stoppedReplicasAnnotation = 'shoal.dev/stopped-replicas';
