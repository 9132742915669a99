// Compares two answers, leaving out what any two clusters disagree on: ids, times, addresses, work of controllers.

const generated = new Set(['uid', 'resourceVersion', 'nodePort', 'healthCheckNodePort']);
const ignored = new Set(['managedFields', 'description']);
const beforeControllers = /^(create|review|without .*|unknown field|update missing|\w+ name)$/;

/** A refusal is compared by code, reason and the fields that it blames, not by wording. */
export function normalize(step, { code, warnings, body }) {
  if (code >= 400) {
    const fields = [...new Set(body.details?.causes?.map(({ field }) => field))].sort().join(' ');
    return { code, reason: body.reason, fields };
  }
  const settle = beforeControllers.test(step) ? (object) => object : withoutControllerFields;
  const value = body.items ? { ...body, items: body.items.map(settle) } : settle(body);
  if (body.rows) value.rows = body.rows.map(({ cells }) => cells);
  return { code, warnings: Object.fromEntries(warnings.map((text) => [text, true])), body: masked(value) };
}

function withoutControllerFields({
  status,
  metadata: { annotations, finalizers, generation, ...metadata } = {},
  ...rest
}) {
  return { ...rest, metadata };
}

function masked(value) {
  return JSON.parse(
    JSON.stringify(value, (key, field) => {
      if (ignored.has(key)) return undefined;
      if (generated.has(key)) return field ? '*' : undefined;
      return typeof field !== 'string'
        ? field
        : field
            .replace(/\d{4}-\d\d-\d\dT[\d:.]+Z|^\d+s$/g, 'TIME')
            .replace(/[0-9a-f]{8}-[0-9a-f-]{27}/g, 'UID')
            .replace(/^10\.\d+\.\d+\.\d+$/, 'IP')
            .replace(/:3\d{4}\//, ':PORT/')
            .replace(/kube-api-access-\w+/, 'kube-api-access');
    }),
  );
}

/** One line per field that differs. */
export function differences(shoal, kubernetes, path = '') {
  if (shoal === kubernetes) return [];
  const isStructure = (value) => typeof value === 'object' && value !== null;
  if (!isStructure(shoal) || !isStructure(kubernetes)) {
    return [`${path}: Shoal ${JSON.stringify(shoal)}, Kubernetes ${JSON.stringify(kubernetes)}`];
  }
  if (path === '' && shoal.code !== kubernetes.code) {
    const outcome = ({ code, fields = '' }) => `${code} ${fields}`.trim();
    return [`code: Shoal ${outcome(shoal)}, Kubernetes ${outcome(kubernetes)}`];
  }
  return Object.keys({ ...shoal, ...kubernetes }).flatMap((key) =>
    differences(shoal[key], kubernetes[key], path === '' ? key : `${path}.${key}`),
  );
}
