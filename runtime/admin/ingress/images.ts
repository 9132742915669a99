// The images that the ingress runs by default. tools/release/pins.ts records when each was last checked.

export const traefikImage = 'docker.io/library/traefik:v3.7.23';
export const externalDnsImage = 'registry.k8s.io/external-dns/external-dns:v0.20.0';
export const legoImage = 'docker.io/goacme/lego:v4.35.2';

/** When a default changes, list the old one here and raise `ingressRevision`. */
const earlierDefaults = ['v3.6.12', 'v3.7.9', 'v3.7.14'].map((tag) => `docker.io/library/traefik:${tag}`);

/** Keeps an image that the owner chose, and replaces the default of an earlier release. */
export const updatedImage = (installed: string | undefined, current: string): string =>
  installed === undefined || earlierDefaults.includes(installed) ? current : installed;
