// Image references: what is one, and when it is pulled.
// Source: the grammar of github.com/distribution/reference; Kubernetes documentation, "Images".

import type { Container } from '../../../cluster/objects/types.ts';

export { isImageReference } from '../../../cluster/objects/values/image-reference.ts';

/** `Always` where the spec asks for it, or asks for nothing and the image is `latest`. */
export function pullPolicy({ image, imagePullPolicy }: Container): 'Always' | 'IfNotPresent' | 'Never' {
  if (imagePullPolicy !== undefined) return imagePullPolicy;
  const name = image.slice(image.lastIndexOf('/') + 1);
  const isLatest = name.endsWith(':latest') || !/[:@]/.test(name);
  return isLatest ? 'Always' : 'IfNotPresent';
}
