// Annotations that let a Service stand in for a container's name on a Docker network.

/** With "true", the cluster IP also forwards the ports that the Service doesn't list, to the endpoints of its first. */
export const allPortsAnnotation = 'shoal.dev/all-ports';

/** With "true" and `externalTrafficPolicy: Local`, a node without an endpoint uses the others' instead of dropping. */
export const localFallbackAnnotation = 'shoal.dev/local-fallback';

/** A second name in cluster DNS: the Service's own, with underscores in place of some hyphens. */
export const dnsAliasAnnotation = 'shoal.dev/dns-alias';
