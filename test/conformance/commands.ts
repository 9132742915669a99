// Every command of kubectl that Shoal is tried with, in order: each builds on what those before it left. The
// list follows a recording of what kubectl 1.32 asks of an API server, command by command, so that every kind
// of request that kubectl makes is among them.
//
// What always holds: a command that is to fail says why; whatever is not said to fail must not.

export interface Command {
  /** As it is typed in a shell, in the directory of test/data/kubectl. */
  readonly line: string;
  /** What its output has to match: stdout and stderr as a terminal shows them, with steady names. */
  readonly says: RegExp;
  /** Why it is to fail, as it would with any API server of Kubernetes; its exit status is then `code`. */
  readonly fails?: string;
  /** 1 where `fails` is there, else 0. */
  readonly code?: number;
  /** What Shoal lacks yet: the command may fail. */
  readonly notYet?: string;
  /** First waits until Deployment d1 is rolled out and its old pods are gone. */
  readonly settled?: true;
  /** Rows whose order and number are a matter of luck: shown sorted, each once, a few of them. */
  readonly sorted?: true;
  /** Shown whole, however long it is. */
  readonly whole?: true;
}

export interface Part {
  readonly title: string;
  /** Lines that make what the commands need; they have to succeed. */
  readonly before: readonly string[];
  readonly commands: readonly Command[];
}

const ended = 'it does not end by itself: `timeout` ends it';
const killed = 'it does not end by itself: `kill` ends it';
const exists = 'there is one of that name';

const looking: Part = {
  title: 'What is there',
  before: ['kubectl create -f before.yaml', 'kubectl wait pod/p1 --for=condition=Ready --timeout=30s'],
  commands: [
    { line: 'kubectl version', says: /^Client Version: v1\.\d+.*\n.*\nServer Version: v1\.\d+\.\d+\+shoal/ },
    { line: 'kubectl cluster-info', says: /control plane.* is running at/ },
    { line: 'kubectl api-resources', says: /^deployments +deploy +apps\/v1 +true +Deployment$/m },
    { line: 'kubectl api-versions', says: /^apps\/v1$/m },
    { line: 'kubectl get --raw /healthz', says: /^ok$/ },
    { line: 'kubectl get pods', says: /^NAME +READY +STATUS +RESTARTS +AGE\np1 +1\/1 +Running +0 +1s$/ },
    { line: 'kubectl get pods -o yaml', says: /^apiVersion: v1\nitems:\n- apiVersion: v1\n  kind: Pod$/m },
    { line: 'kubectl get pods -o wide', says: /NODE +NOMINATED NODE +READINESS GATES\np1 .* peer-2 +<none>/ },
    { line: 'kubectl get pods -l app=p1 --field-selector=status.phase=Running', says: /^p1 +1\/1/m },
    { line: 'kubectl get pods p1 -o jsonpath={.metadata.uid}', says: /^[\da-f-]{36}$/ },
    { line: 'kubectl get all', says: /^pod\/p1 +1\/1[^]*^service\/kubernetes +ClusterIP/m },
    { line: 'kubectl get pods --chunk-size=1', says: /^p1 +1\/1/m },
    { line: 'kubectl get pods -o name --show-managed-fields', says: /^pod\/p1$/ },
    { line: 'kubectl get pods,svc', says: /^pod\/p1[^]*^service\/kubernetes/m },
    { line: 'timeout 2 kubectl get pods -w', says: /^p1 +1\/1/m, fails: ended, code: 124 },
    { line: 'timeout 2 kubectl get pods -w --output-watch-events', says: /^ADDED +p1 +1\/1/m, fails: ended,
      code: 124 },
    { line: 'timeout 2 kubectl get pod p1 -w -o yaml', says: /^kind: Pod\n/m, fails: ended, code: 124 },
  ],
};

const making: Part = {
  title: 'Making and changing',
  before: [],
  commands: [
    { line: 'kubectl create -f cm.yaml', says: /^configmap\/cm1 created$/ },
    { line: 'kubectl create -f cm.yaml', fails: exists,
      says: /^Error from server \(AlreadyExists\): error when creating "cm\.yaml": configmaps "cm1" alr/ },
    { line: 'kubectl apply -f dep.yaml', says: /^deployment\.apps\/d1 created$/ },
    { line: 'kubectl apply -f dep.yaml', says: /^deployment\.apps\/d1 unchanged$/ },
    { line: 'kubectl apply -f dep2.yaml', says: /^deployment\.apps\/d1 configured$/ },
    { line: 'kubectl diff -f dep.yaml', says: /^-.*host:2\n\+.*host:1$/m, fails: 'they differ' },
    { line: 'kubectl apply -f cm.yaml --server-side', says: /^configmap\/cm1 serverside-applied$/ },
    { line: 'kubectl apply -f cm.yaml --server-side --force-conflicts',
      says: /^configmap\/cm1 serverside-applied$/ },
    { line: 'kubectl apply -f dep.yaml --dry-run=server', says: /^deployment\.apps\/d1 configured \(server/ },
    { line: 'kubectl apply -f dep.yaml --dry-run=client',
      says: /^deployment\.apps\/d1 configured \(dry run\)$/ },
    { line: 'kubectl create -f cm.yaml --dry-run=server', fails: exists,
      says: /configmaps "cm1" already exists$/ },
    { line: 'kubectl create configmap cm2 --from-literal=a=b', says: /^configmap\/cm2 created$/ },
    { line: 'kubectl create deployment d2 --image=shoal.dev/hello:1',
      says: /^deployment\.apps\/d2 created$/ },
    { line: 'kubectl create namespace n2', says: /^namespace\/n2 created$/ },
    { line: 'kubectl create token default', says: /^TOKEN$/ },
    { line: 'kubectl create job j1 --image=shoal.dev/host -- true', says: /^job\.batch\/j1 created$/ },
    { line: 'kubectl replace -f dep.yaml', says: /^deployment\.apps\/d1 replaced$/ },
    { line: 'kubectl replace --force -f cm.yaml',
      says: /^configmap "cm1" deleted.*\nconfigmap\/cm1 replaced$/ },
    { line: 'kubectl scale deploy/d1 --replicas=3', says: /^deployment\.apps\/d1 scaled$/ },
    { line: 'kubectl scale deploy/d1 --replicas=4 --current-replicas=3',
      says: /^deployment\.apps\/d1 scaled$/ },
    { line: 'kubectl rollout status deploy/d1', says: /^deployment "d1" successfully rolled out$/,
      settled: true },
    { line: 'kubectl rollout restart deploy/d1', says: /^deployment\.apps\/d1 restarted$/ },
    { line: 'kubectl rollout history deploy/d1', says: /^deployment\.apps\/d1 \nREVISION +CHANGE-CAUSE\n/ },
    { line: 'kubectl rollout undo deploy/d1', says: /^deployment\.apps\/d1 rolled back$/ },
    { line: 'kubectl rollout pause deploy/d1', says: /^deployment\.apps\/d1 paused$/ },
    { line: 'kubectl rollout resume deploy/d1', says: /^deployment\.apps\/d1 resumed$/ },
    { line: 'kubectl set image deploy/d1 c=shoal.dev/host:9', says: /^deployment\.apps\/d1 image updated$/ },
    { line: 'kubectl autoscale deploy/d1 --min=1 --max=3 --cpu-percent=50',
      says: /^(Flag --cpu-percent .*\n)?horizontalpodautoscaler\.autoscaling\/d1 autoscaled$/ },
    { line: 'kubectl expose deploy/d1 --port=80', says: /^service\/d1 exposed$/ },
    { line: 'kubectl expose pod p1 --port=80', says: /^service\/p1 exposed$/ },
    { line: 'kubectl label pod p1 a=b', says: /^pod\/p1 labeled$/ },
    { line: 'kubectl annotate pod p1 a=b', says: /^pod\/p1 annotated$/ },
    { line: `kubectl patch deploy d1 -p '{"spec":{"replicas":2}}'`, says: /^deployment\.apps\/d1 patched$/ },
    { line: `kubectl patch deploy d1 --type=json -p '[{"op":"replace","path":"/spec/replicas","value":1}]'`,
      says: /^deployment\.apps\/d1 patched$/ },
    { line: `kubectl patch deploy d1 --type=merge -p '{"spec":{"replicas":2}}'`,
      says: /^deployment\.apps\/d1 patched$/ },
    { line: `kubectl patch deploy d1 --subresource=scale --type=merge -p '{"spec":{"replicas":2}}'`,
      // A change that kubectl sees may be that of the status: another pod is ready meanwhile.
      says: /^scale\.autoscaling\/d1 patched( \(no change\))?$/ },
    { line: `KUBE_EDITOR='sed -i s/host:9/host:10/' kubectl edit deploy d1`,
      says: /^deployment\.apps\/d1 edited$/ },
  ],
};

/** Without root a peer serves no cluster DNS, and says so on each pod, as a kubelet without it does. */
const podEvents = ['Scheduled', 'Pulled', ...process.getuid?.() === 0 ? [] : ['MissingClusterDNS'], 'Created', 'Started'];

const telling: Part = {
  title: 'What is told of them',
  before: [],
  commands: [
    { line: 'kubectl describe pod p1', whole: true,
      says: new RegExp(`^  Type +Reason +Age .*\\n.*\\n${podEvents.map((reason) => `.* ${reason} `).join('.*\\n')}`, 'm') },
    { line: 'kubectl describe deploy d1',
      says: /^Replicas: +2 desired \| 2 updated \| 2 total/m, settled: true, sorted: true },
    { line: 'kubectl describe node peer-2', sorted: true,
      says: /^  Namespace +Name +CPU Requests[^]*^Events:/m },
    { line: 'kubectl describe svc d1', says: /^Endpoints: +10\.0\.0\.1:80,10\.0\.0\.1:80$/m },
    { line: 'kubectl explain pods.spec.containers', says: /FIELD: containers <\[\]Container>/ },
    { line: 'kubectl explain deploy --recursive', says: /^GROUP: +apps\n[^]*template\t<PodTemplateSpec>/m },
    { line: 'kubectl explain pods --output=plaintext-openapiv2', says: /^KIND: +Pod\nVERSION: +v1/ },
    { line: 'kubectl logs p1', says: /^hello: listening on port 8080$/ },
    { line: 'timeout 2 kubectl logs -f p1 -c c',
      says: /^hello: listening on port 8080$/, fails: ended, code: 124 },
    { line: 'kubectl logs deploy/d1', says: /^Found 2 pods, using pod\/d1-.*\nline1$/ },
    { line: 'kubectl logs -l app=d1', says: /^line1\nline1$/ },
  ],
};

const entering: Part = {
  title: 'Inside',
  before: [],
  commands: [
    { line: 'kubectl exec p1 -- ls $PWD', says: /^before\.yaml\ncm\.yaml\n/ },
    { line: 'kubectl exec -i p1 -- cat < cm.yaml', says: /^apiVersion: v1\nkind: ConfigMap/ },
    { line: 'echo "echo hello from sh" | kubectl exec -it p1 -- sh',
      says: /^Unable to use a TTY - input is not a terminal or the right kind of file\nhello from sh$/ },
    { line: 'timeout 2 kubectl attach p1 < /dev/null', says: /^If you don't see a command prompt, try/m,
      fails: ended, code: 124 },
    { line: 'kubectl exec p1 -- tar cf - $PWD/cm.yaml > /dev/null',
      says: /^tar: Removing leading `\/' from member names$/ },
    // It ends with the archive, and prints what tar said only if that is there by then.
    { line: 'kubectl cp p1:$PWD/cm.yaml ./got.yaml > /dev/null && diff cm.yaml got.yaml', says: /^$/ },
    { line: 'kubectl cp cm.yaml p1:$PWD/there.yaml && diff cm.yaml there.yaml', says: /^$/ },
    { line: 'kubectl top pods', says: /^NAME +CPU\(cores\) +MEMORY\(bytes\)\n[^]*^p1 +\d+m +\d+Mi$/m },
    { line: 'kubectl top nodes', says: /^peer-2 +\d+m +\d+% +\d+Mi +\d+%$/m },
    { line: 'kubectl events', says: /^LAST SEEN +TYPE +REASON +OBJECT +MESSAGE\n/, sorted: true },
    { line: 'kubectl events --for pod/p1',
      says: /Normal +Scheduled +Pod\/p1 +Successfully assigned/, sorted: true },
    { line: 'kubectl run r1 --image=shoal.dev/hello:1', says: /^pod\/r1 created$/ },
    { line: 'echo hi | kubectl run r2 --image=shoal.dev/host --rm -i --restart=Never -- cat',
      says: /^hi\npod "r2" deleted.*$/m },
    { line: 'kubectl debug p1 --image=shoal.dev/host -- ls',
      says: /^Defaulting debug container name to debugger-/m },
    { line: 'echo "echo seen; exit" | kubectl debug p1 --image=shoal.dev/host -i -- sh', says: /^seen$/m },
    { line: 'kubectl debug node/peer-2 --image=shoal.dev/host -- ls',
      says: /^Creating debugging pod node-debugger-peer-2-\w+ with container debugger on node peer-2\.$/m },
  ],
};

const running: Part = {
  title: 'Nodes, access, certificates',
  before: [],
  commands: [
    { line: 'kubectl cordon peer-2', says: /^node\/peer-2 cordoned$/ },
    { line: 'kubectl uncordon peer-2', says: /^node\/peer-2 uncordoned$/ },
    { line: 'kubectl taint nodes peer-2 k=v:NoSchedule', says: /^node\/peer-2 tainted$/ },
    { line: 'kubectl taint nodes peer-2 k-', says: /^node\/peer-2 untainted$/ },
    { line: 'kubectl wait pod/p1 --for=condition=Ready --timeout=5s', says: /^pod\/p1 condition met$/ },
    { line: 'kubectl wait pod/p1 --for=jsonpath={.status.phase}=Running --timeout=5s',
      says: /^pod\/p1 condition met$/ },
    { line: 'kubectl auth can-i create pods', says: /^yes$/ },
    { line: 'kubectl auth can-i --list', says: /^\*\.\* +\[\] +\[\] +\[\*\]$/m },
    { line: 'kubectl auth whoami',
      says: /^ATTRIBUTE +VALUE\nUsername +\S+\nGroups +\[system:masters system:auth/ },
    { line: 'kubectl auth reconcile -f cm.yaml', says: /^$/ },
    { line: 'kubectl certificate approve foo',
      says: /^certificatesigningrequest\.certificates\.k8s\.io\/foo appr/ },
    { line: 'kubectl config view', says: /^current-context: peer-\d$/m },
    { line: 'kubectl config get-contexts', says: /^\* +peer-\d +peer-\d +admin/m },
    { line: 'kubectl api-resources --verbs=list -o name', says: /^endpointslices\.discovery\.k8s\.io$/m },
  ],
};

const served = 'curl -s --retry 9 --retry-connrefused http://127.0.0.1:$PORT', stopped = 'kill $!; wait $!';
const timedOut = 'nobody deletes it';
const forwarded =
  /^Forwarding from 127\.0\.0\.1:\$PORT -> 8080\n[^]*Handling connection for \$PORT\nHello from p1$/;

const more: Part = {
  title: 'Waits, pages, ports',
  before: ['kubectl create -f pages.yaml'],
  commands: [
    { line: `kubectl port-forward p1 $PORT:8080 & ${served}/; ${stopped}`, fails: killed, code: 143,
      says: forwarded },
    { line: 'KUBECTL_PORT_FORWARD_WEBSOCKETS=false '
      + `kubectl port-forward p1 $PORT:8080 & ${served}/; ${stopped}`, fails: killed, code: 143,
      says: forwarded },
    { line: 'KUBECTL_REMOTE_COMMAND_WEBSOCKETS=false kubectl exec p1 -c c -- ls $PWD',
      says: /^before\.yaml\ncm\.yaml\n/ },
    { line: 'KUBECTL_REMOTE_COMMAND_WEBSOCKETS=false kubectl exec -i p1 -- cat < cm.yaml',
      says: /^Defaulted container "c" out of: c, debugger-.*\napiVersion: v1\nkind: ConfigMap/ },
    { line: `kubectl proxy --port=$PORT & ${served}/api/v1/namespaces/default/configmaps/cm1; ${stopped}`,
      fails: killed, code: 143, says: /^Starting to serve on 127\.0\.0\.1:\$PORT\n[^]*"kind": "ConfigMap"/ },
    { line: 'kubectl get cm --chunk-size=3 -o name', says: /^configmap\/cm1\n[^]*page6$/ },
    { line: '(until kubectl get cm cmf -o yaml | grep -q deletionTimestamp; do :; done; '
      + `kubectl patch cm cmf --type=merge -p '{"metadata":{"finalizers":null}}') & `
      + 'kubectl delete cm cmf; wait', says: /^configmap "cmf" deleted.*\nconfigmap\/cmf patched$/ },
    { line: 'kubectl wait --for=delete cm/page1 --timeout=1s', fails: timedOut,
      says: /^error: timed out waiting for the condition on configmaps\/page1$/ },
    { line: 'kubectl wait --for=create cm/page1 --timeout=2s', says: /^configmap\/page1 condition met$/ },
    { line: 'kubectl apply -f cm.yaml --prune -l app=x', says: /^error: no objects passed to apply$/,
      fails: 'the file has nothing of that label' },
    { line: 'kubectl cluster-info dump --output-directory=dump', says: /^Cluster info dumped to dump$/ },
    { line: 'kubectl wait cm/page1 --for=jsonpath={.metadata.name}=page1 --timeout=3s',
      says: /^configmap\/page1 condition met$/ },
    { line: 'kubectl get cm page1', says: /^NAME +DATA +AGE\npage1 +0 +1s$/ },
  ],
};

const deleting: Part = {
  title: 'Deleting',
  before: [],
  commands: [
    { line: 'kubectl delete pod r1', says: /^pod "r1" deleted.*$/ },
    { line: 'kubectl delete pod r2 --wait=false',
      says: /^Error from server \(NotFound\): pods "r2" not found$/,
      fails: '`run --rm` has deleted it' },
    { line: 'kubectl delete deploy d2 --cascade=foreground', says: /^deployment\.apps "d2" deleted.*$/ },
    { line: 'kubectl delete deploy d1 --cascade=orphan', says: /^deployment\.apps "d1" deleted.*$/ },
    { line: 'kubectl delete cm --all', says: /^configmap "cm1" deleted.*\nconfigmap "cm2" deleted.*\n/ },
    { line: 'kubectl delete -f cm.yaml --ignore-not-found', says: /^$/ },
    { line: 'kubectl delete ns n2', says: /^namespace "n2" deleted.*$/ },
    { line: 'kubectl drain peer-2 --ignore-daemonsets --force --delete-emptydir-data',
      says: /^evicting pod default\/p1\n[^]*^node\/peer-2 drained$/m },
  ],
};

export const parts: readonly Part[] = [looking, making, telling, entering, running, more, deleting];
