// Binding: a scheduler's word that a pod goes to a node. It is only ever created, and changes the pod.
// Source: Kubernetes, ValidatePodBinding.

import type { Resource } from '../model/resource.ts';
import type { KubeObject, ObjectReference, StatusCause } from '../../objects/types.ts';
import { nameColumn } from './shared/columns.ts';
import { kind } from './shared/kind.ts';
import { nameErrors } from './shared/names.ts';
import { invalidEach, notSupported, required } from './shared/validate.ts';
import type { Errors } from './shared/validate.ts';

export const binding: Resource = kind({
  group: '', version: 'v1', resource: 'bindings', singular: 'binding', kind: 'Binding', verbs: ['create'],
  columns: [nameColumn],
  validate: (object: KubeObject): readonly StatusCause[] => {
    const errors: Errors = [];
    const { target = {} } = object as { target?: ObjectReference };
    if (target.kind && target.kind !== 'Node') {
      notSupported(errors, 'target.kind', target.kind, ['Node', '<empty>']);
    }
    if (!target.name) required(errors, 'target.name');
    else invalidEach(errors, 'target.name', target.name, nameErrors(target.name, 'subdomain'));
    return errors;
  },
});
