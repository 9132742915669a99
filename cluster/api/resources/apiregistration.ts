// apiregistration.k8s.io/v1 APIService: who serves a group-version, the cluster itself or a Service in it.
// Source: kube-aggregator pkg/apis/apiregistration (validation, v1/defaults.go), pkg/registry/apiservice.

import { isAvailable, localCondition } from './apiservices.ts';
import type { ApiService } from './apiservices.ts';
import type { Resource } from '../model/resource.ts';
import { ageColumn, nameColumn, text } from './shared/columns.ts';
import { at, fieldsOf, filled, isMissing, numberAt, textAt } from '../../objects/fields.ts';
import { sealedStatus, served, withStatus } from './shared/kind.ts';
import { nameErrors } from './shared/names.ts';
import { among, each, judge, named, subdomain } from './shared/rules.ts';
import type { Rule } from './shared/rules.ts';
import { invalid, invalidEach, required } from './shared/validate.ts';
import type { Errors } from './shared/validate.ts';

const within = (field: string, max: number): Rule => (errors, object) => {
  const value = numberAt(object, `spec.${field}`) ?? 0;
  if (value <= 0 || value > max) {
    invalid(errors, `spec.${field}`, value, `must be positive and less than ${max}`);
  }
};

const ofGroupVersion: Rule = (errors, object) => {
  const group = textAt(object, 'spec.group'), version = textAt(object, 'spec.version');
  const { name } = object.metadata, wanted = `${version}.${group}`;
  if (name !== wanted) {
    const why = `must be \`spec.version+"."+spec.group\`: ${JSON.stringify(wanted)}`;
    invalid(errors, 'metadata.name', name, why);
  }
  if (group !== '') invalidEach(errors, 'spec.group', group, subdomain(group));
  else if (version !== 'v1') {
    required(errors, 'spec.group', 'only v1 may have an empty group and it better be legacy kube');
  }
  invalidEach(errors, 'spec.version', version, nameErrors(version, 'label-1035'));
};

function validateServer(errors: Errors, spec: unknown): void {
  const { service, caBundle, insecureSkipTLSVerify } = fieldsOf(spec);
  const bundle = typeof caBundle === 'string' ? caBundle : '', insecure = insecureSkipTLSVerify === true;
  if (service !== undefined) {
    if (insecure && bundle !== '') {
      invalid(errors, 'spec.insecureSkipTLSVerify', true, 'may not be true if caBundle is present');
    }
    return;
  }
  if (bundle !== '') {
    const bytes = bundle.length / 4 * 3 - (/=*$/.exec(bundle)?.[0].length ?? 0);
    invalid(errors, 'spec.caBundle', `${bytes} bytes`, 'local APIServices may not have a caBundle');
  }
  if (insecure) {
    invalid(errors, 'spec.insecureSkipTLSVerify', true,
      'local APIServices may not have insecureSkipTLSVerify');
  }
}

const ruled = judge(
  ofGroupVersion, within('groupPriorityMinimum', 20_000), within('versionPriority', 1_000),
  each('spec', validateServer),
  each('spec.service?', (errors, service, path) => {
    for (const field of ['namespace', 'name']) {
      if (isMissing(at(service, field))) required(errors, `${path}.${field}`);
    }
    const port = numberAt(service, 'port') ?? 0;
    if (port < 1 || port > 65_535) {
      invalid(errors, `${path}.port`, port, 'port is not valid: must be between 1 and 65535, inclusive');
    }
  }),
);

const conditionsRuled = judge(
  named('status.conditions[].type', () => []),
  among('status.conditions[].status', ['True', 'False', 'Unknown']),
);

export const apiService: Resource = served({
  group: 'apiregistration.k8s.io', kind: 'APIService', categories: ['api-extensions'],
  nameRule: 'path-segment', subresources: ['status'], ...sealedStatus,
  columns: [
    nameColumn,
    text('Service', 'The reference to the service that hosts this API endpoint.', (one) => {
      const service = at(one, 'spec.service');
      return service === undefined ? 'Local' : `${textAt(service, 'namespace')}/${textAt(service, 'name')}`;
    }),
    text('Available', 'Whether this service is available.', (one) => {
      const found = (one as ApiService).status?.conditions?.find(({ type }) => type === 'Available');
      if (found === undefined) return 'Unknown';
      const { status, reason = '' } = found;
      return isAvailable(one as ApiService) || reason === '' ? status : `${status} (${reason})`;
    }),
    ageColumn,
  ],
  defaults: (one) => at(one, 'spec.service') === undefined ? one : filled(one, { 'spec.service.port': 443 }),
  // What the cluster serves itself is there at once.
  prepareCreate: (one) => withStatus(one, at(one, 'spec.service') !== undefined ? {}
    : { conditions: [localCondition(one.metadata.creationTimestamp)] }),
  validate: (one, old, subresource) => (subresource === 'status' ? conditionsRuled : ruled)(one, old),
});
