// ServiceAccount: the identity of what runs in pods.

import type { Resource } from '../model/resource.ts';
import type { KubeObject, StatusCause } from '../../objects/types.ts';
import { ageColumn, count, nameColumn } from './shared/columns.ts';
import { kind } from './shared/kind.ts';
import { refuse, refusedInServiceAccount } from './shared/unsupported.ts';
import type { Errors } from './shared/validate.ts';

export const serviceAccount: Resource = kind({
  group: '', version: 'v1', resource: 'serviceaccounts', singular: 'serviceaccount', kind: 'ServiceAccount',
  shortNames: ['sa'], subresources: ['token'],
  columns: [
    nameColumn,
    count('Secrets', 'Secrets that pods of the account may use.',
      (object) => (object as { secrets?: readonly unknown[] }).secrets?.length ?? 0),
    ageColumn,
  ],
  validate: (object: KubeObject): readonly StatusCause[] => {
    const errors: Errors = [];
    refuse(errors, refusedInServiceAccount, object, '');
    return errors;
  },
});
