// Differences from Kubernetes that are intended or accepted. docs/reference/kubernetes.md lists them for users.

export const known = [
  {
    reason: 'list items keep apiVersion and kind, so that each object is encoded once',
    matches: [/body\.items\.0\.(apiVersion|kind):/],
  },
  {
    reason: "empty and absent fields are not converted into each other, as Go's encoder does",
    matches: [
      /: Shoal (undefined|\[\]), Kubernetes (null|""|0|([{},]|"\w+":|null|""|0)+)$/,
      /: Shoal 0, Kubernetes undefined$/,
      /\.endpoints: Shoal \[\], Kubernetes undefined$/,
    ],
  },
  {
    reason: 'both refuse the object, but blame different fields',
    matches: [
      /^Pod \[without spec\.volumes.*\] fields:/,
      /^Service .* code: Shoal 422.*Kubernetes 500$/,
      /^(Deployment|ReplicaSet|StatefulSet|DaemonSet) \[without spec(\.selector)?\] fields:/,
      /^(\w+WebhookConfiguration|CSIDriver|Node|EndpointSlice|CustomResourceDefinition|HorizontalPodAutoscaler) \[.*\] fields:/,
    ],
  },
  {
    reason: 'Table cells and column types differ in JSON type only; kubectl prints the same',
    matches: [/\[table\] body\.rows.*Shoal "(\w+)", Kubernetes \1$/, /columnDefinitions\.\d+\.type: Shoal "integer"/],
  },
  {
    reason: 'CSIStorageCapacity has its own columns, and IPAddress rows have no unlabelled age',
    matches: [/^(CSIStorageCapacity|IPAddress) \[table\] body/],
  },
  {
    reason: 'a dry run allocates no cluster IP or node port: they are allocated when the log is applied',
    matches: [/^Service \[(?!create\]).*(clusterIPs?|[nN]odePort): Shoal undefined/, /^Service \[table\] body\.rows/],
  },
  {
    reason: 'no bookkeeping for features that Shoal lacks: CSI drivers, changing the Service range, beta DaemonSets',
    matches: [
      /vac-protection/,
      /^CSIDriver .*generation/,
      /^(ServiceCIDR|VolumeAttributesClass) \[delete\]/,
      /daemonset\.template\.generation|pod-template-generation/,
    ],
  },
  {
    reason: 'names of Events and disruption budgets must be DNS subdomains, like those of other kinds',
    matches: [/^(Event|PodDisruptionBudget) \[odd name\] code/],
  },
  {
    reason: 'earlier releases of Shoal accepted these objects, so it still does',
    matches: [/^Job \[status\] code/, /^HorizontalPodAutoscaler \[without spec\.scaleTargetRef\.apiVersion\] code/],
  },
  {
    reason: 'a new Node gets no not-ready taint on admission: the scheduler checks its Ready condition',
    matches: [/^Node .*node\.kubernetes\.io\/not-ready/],
  },
  {
    reason: "three warnings name the field's path instead of printing its contents",
    matches: [/warnings.*(overlapping paths|hostIP set without hostPort|has no sources provided)/],
  },
  {
    reason: 'a pod that needs no grace period is removed in one write, without being marked first',
    matches: [/^Pod \[delete\] body\.metadata\.deletionTimestamp/],
  },
  {
    reason: 'replicas leave a dead node after 5 s, not 300 s',
    matches: [/tolerationSeconds: Shoal 5, Kubernetes 300$/],
  },
  {
    reason: "a container's status doesn't list its mounts, which only tells whether they are recursively read-only",
    matches: [/ontainerStatuses\.\d+\.volumeMounts: Shoal undefined/],
  },
  {
    reason: "a container's status shows its resources before it starts, and spelled as in the spec",
    matches: [
      /ontainerStatuses\.\d+\.resources(: Shoal \{\}, Kubernetes undefined|\..*: Shoal "67108864", Kubernetes "64Mi")$/,
    ],
  },
  {
    reason: 'an EndpointSlice whose ports change is replaced, not updated',
    matches: [/EndpointSlice\/.*\.metadata\.generation:/],
  },
  {
    reason: 'suspending a Job clears its startTime, which resuming resets in both',
    matches: [/^Job: suspend.*status\.startTime: Shoal undefined/],
  },
  {
    reason: 'when admission protects one object of a deleted namespace, Kubernetes also leaves the rest of that kind',
    matches: [/^a namespace that is deleted .*ConfigMap\/spare: Shoal undefined/],
  },
  { reason: 'Shoal comes with a default StorageClass', matches: [/storageClassName: Shoal "local"/] },
  {
    reason: 'not supported yet',
    matches: [/does not act on it yet/, /^(Node|Service|Pod) \[discovery\] subresources/, /IPv6|DualStack/],
  },
  {
    reason: 'the two clusters differ in version, administrator, rule order or address ranges',
    matches: [
      /^MutatingAdmissionPolicy\w* \[discovery\]/,
      /^SelfSubject(Rules)?Review \[review\] body/,
      /^Node .*podCIDR/,
      /^CertificateSigningRequest .*(rows\.0\.3|spec\.(username|extra|uid))/,
    ],
  },
];
