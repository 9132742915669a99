// ephemeral: a claim that is created from a template for one pod, and deleted with it.

import { ephemeralClaimName } from '../../../objects/kinds/storage.ts';
import type { PersistentVolumeClaim } from '../../../objects/kinds/storage.ts';
import type { ObjectMeta } from '../../../objects/types.ts';
import type { VolumeSources } from '../../../objects/volumes.ts';
import { validateAnnotations, validateLabels } from '../shared/names.ts';
import { forbidden, required } from '../shared/validate.ts';
import { persistentVolumeClaim as claimKind } from '../volumes.ts';
import { persistentVolumeClaim } from './claim.ts';
import type { VolumeType } from './volume-type.ts';

export const ephemeral: VolumeType<VolumeSources['ephemeral']> = {
  defaults({ volumeClaimTemplate: template }) {
    if (!template) return {};
    const { spec } = claimKind.defaults(claimWithSpec(template.spec)) as PersistentVolumeClaim;
    return { volumeClaimTemplate: { ...template, spec } };
  },
  validate(errors, { volumeClaimTemplate: template }, path) {
    const at = `${path}.volumeClaimTemplate`;
    if (template === undefined) return required(errors, at);
    const { labels, annotations, ...rest }: Partial<ObjectMeta> = template.metadata ?? {};
    validateLabels(errors, `${at}.metadata.labels`, labels);
    validateAnnotations(errors, `${at}.metadata.annotations`, annotations);
    for (const [field, value] of Object.entries(rest)) {
      if (value) forbidden(errors, `${at}.metadata.${field}`, 'cannot be set');
    }
    for (const cause of claimKind.validate(claimWithSpec(template.spec), null)) {
      errors.push({ ...cause, field: `${at}.${cause.field}` });
    }
  },
  plan: (_, context) =>
    persistentVolumeClaim.plan({ claimName: ephemeralClaimName(context.pod, context.volume.name) }, context),
};

/** Lets a claim template pass through the rules for claims. */
const claimWithSpec = (spec: object = {}): PersistentVolumeClaim => ({ metadata: {}, spec }) as PersistentVolumeClaim;
