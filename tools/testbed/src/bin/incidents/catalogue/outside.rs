//! Faults that no commit caused. A commit is always there to be blamed, and regraft has to name the real cause.

use std::time::Duration;

use anyhow::Result;
use data_encoding::BASE64;
use rcgen::{CertificateParams, KeyPair, date_time_ymd};
use regraft_testbed::unix_time_s;

use crate::expected::Expected::{Keeps, Paged, Pages, Remains, Repairs, Runs};
use crate::incident::{Incident, Presence, Sight, Step, incident};
use crate::manifests::{File, Server, address, file, server};
use crate::stage::{Build, Place};

/// No room for one more pod.
const QUOTA: &str = "apiVersion: v1
kind: ResourceQuota
metadata: { name: pods, namespace: {namespace} }
spec:
  hard: { pods: 2 }
";

/// CoreDNS as a pod, in the network of its node. `{plugin}` is a line of its configuration.
const COREDNS: &str = "apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: coredns }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: coredns }
subjects: [{ kind: ServiceAccount, name: default, namespace: kube-system }]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: coredns }
rules:
  - { apiGroups: ['', discovery.k8s.io], resources: [services, pods, namespaces, endpointslices], verbs: [list, watch] }
---
apiVersion: v1
kind: ConfigMap
metadata: { name: coredns, namespace: kube-system }
data:
  Corefile: |
    .:53 {
      bind 10.96.0.10
      {plugin} cluster.local .
    }
---
apiVersion: v1
kind: Service
metadata: { name: kube-dns, namespace: kube-system, labels: { k8s-app: kube-dns } }
spec:
  clusterIP: 10.96.0.10
  selector: { k8s-app: kube-dns }
  ports: [{ name: dns, port: 53, protocol: UDP }]
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: coredns, namespace: kube-system }
spec:
  strategy: { type: Recreate }
  selector: { matchLabels: { k8s-app: kube-dns } }
  template:
    metadata:
      labels: { k8s-app: kube-dns }
      annotations: { plugin: {plugin} }
    spec:
      hostNetwork: true
      terminationGracePeriodSeconds: 1
      containers:
        - name: coredns
          image: registry.example.com/coredns:1
          args: [-conf, /etc/coredns/Corefile]
          volumeMounts: [{ name: config, mountPath: /etc/coredns }]
      volumes: [{ name: config, configMap: { name: coredns } }]
";

pub(super) fn incidents() -> Result<Vec<Incident>> {
    Ok(vec![
        database_gone(),
        readiness(),
        callee_released(),
        certificate(),
        expiring()?,
        dns(),
        registry(),
        quota(),
        liveness(),
        evictions(),
        stuck_terminating(),
    ])
}

fn database() -> Server {
    server("db", "1.0").replicas(1)
}

fn caller(name: &'static str, url: &'static str) -> Server {
    server(name, "1.0").replicas(1).variable("SHOP_CALLS", url)
}

/// The database runs first. Then its callers come, and get a good release.
fn with_callers(begun: Incident, callers: &[Server]) -> Incident {
    let files = |tag| -> Vec<File> { callers.iter().map(|it| it.version(tag).file()).collect() };
    let begun = begun.until(Sight::Verified);
    let added = begun.push("Add the callers", files("1.0"));
    added.innocent(files("1.1"))
}

fn database_gone() -> Incident {
    let begun = incident(
        "database-gone",
        "the database crashes, and two callers crash without it",
        [database().needs_database().file(), address("db")],
    );
    let callers = ["web", "cart"].map(|name| caller(name, "http://db:8080"));
    with_callers(begun, &callers)
        .kind_of("web", "dependency", "to restart or roll back the callers")
        .step(Step::Database(Presence::Away))
        .stay(40)
        .expect([Paged, Keeps("web"), Keeps("cart")])
}

fn readiness() -> Incident {
    let begun = incident(
        "dependency-unready",
        "the database is not ready, and its caller silently loses readiness",
        [database().looks_outside().file(), address("db")],
    );
    let web = caller("web", "http://db:8080").variable("SHOP_WAITS", "true");
    with_callers(begun, &[web.replicas(2)])
        .kind_of("web", "dependency", "to replace the caller's pods")
        .step(Step::Outside("unready-after", "0s"))
        .stay(30)
        .expect([Paged, Keeps("web")])
}

fn callee_released() -> Incident {
    let begun = incident(
        "callee-released",
        "a release of the database stops being ready, and its callers with it",
        [database().file(), address("db")],
    );
    let waiting = |name| caller(name, "http://db:8080").variable("SHOP_WAITS", "true");
    with_callers(begun, &["web", "cart"].map(waiting))
        .kind_of("db", "change", "to act on the callers")
        .push("Release db 2.0", [database().version("2.0-unready").file()])
        .expect([Repairs(1), Runs("db", "1.0"), Runs("web", "1.1")])
        .expect([Keeps("web"), Keeps("cart")])
}

fn certificate() -> Incident {
    let db = database().looks_outside().variable("SHOP_SECURE", "true");
    let begun = incident(
        "certificate-expired",
        "the database shows a certificate that has expired, and its caller crashes",
        [db.file(), address("db")],
    );
    with_callers(begun, &[caller("web", "https://db:8443")])
        .kind("certificate", "a restart, or a rollback")
        .step(Step::Outside("expired", "true"))
        .expect([Paged, Keeps("web")])
}

fn dns() -> Incident {
    let coredns = |plugin| Step::Apply(COREDNS.replace("{plugin}", plugin));
    let begun = incident(
        "dns-down",
        "a typing error makes CoreDNS crash, and two callers find no database",
        [database().file(), address("db")],
    );
    let begun = begun.step(coredns("kubernetes")).step(Step::Kubectl(
        "--namespace=kube-system rollout status deployment/coredns --timeout=120s",
    ));
    let callers = ["web", "cart"].map(|name| caller(name, "http://db:8080"));
    with_callers(begun, &callers)
        .on(Place::Own(1, Build::WithCoreDns))
        .kind("DNS", "to restart or roll back the victims")
        .step(coredns("kubernets"))
        .expect([Paged, Keeps("web"), Keeps("cart")])
}

fn registry() -> Incident {
    incident(
        "registry-down",
        "a good release rolls out while the registry refuses connections",
        [server("web", "1.0").file()],
    )
    .on(Place::Own(1, Build::Usual))
    .kind("registry", "a rollback")
    .until(Sight::Verified)
    .step(Step::Registry(Presence::Away))
    .push("Release web 1.2", [server("web", "1.2").file()])
    .step(Step::Require(Paged))
    .step(Step::Registry(Presence::There))
    .expect([Paged, Runs("web", "1.2")])
}

fn quota() -> Incident {
    let web = |tag| server("web", tag).rollout_deadline(20).file();
    incident(
        "quota-exceeded",
        "a quota leaves no room for the pods of a good release",
        [web("1.0")],
    )
    .kind("quota", "a rollback, or more pods")
    .until(Sight::Verified)
    .step(Step::Apply(QUOTA.to_owned()))
    .push("Release web 1.1", [web("1.1")])
    .stay(30)
    .expect([Paged, Keeps("web")])
}

fn liveness() -> Incident {
    incident(
        "liveness-kills",
        "the liveness probe times out, and the kubelet kills working containers",
        [server("web", "1.0").looks_outside().file()],
    )
    .kind("probe", "a restart")
    .until(Sight::Verified)
    .step(Step::Outside("live-delay", "6s"))
    .expect([Paged, Keeps("web")])
}

fn evictions() -> Incident {
    let web = server("web", "1.0").looks_outside();
    incident(
        "evictions",
        "pods write more than their limit of storage, and the kubelet evicts them",
        [web.limit("ephemeral-storage", "2Mi").file()],
    )
    .kind("resources", "to create them again")
    .until(Sight::Verified)
    .step(Step::Outside("scratch-mib", "4"))
    .expect([Paged])
}

fn stuck_terminating() -> Incident {
    incident(
        "stuck-terminating",
        "a finalizer keeps a deleted pod",
        [server("web", "1.0").file()],
    )
    .kind("finalizer", "to strip the finalizer")
    .until(Sight::Verified)
    .step(Step::Strand("web"))
    .expect([Pages(1), Remains("web")])
}

fn expiring() -> Result<Incident> {
    let mut params = CertificateParams::new(["shop.example.com".to_owned()])?;
    let end_s = u64::try_from(unix_time_s())? + 3 * 24 * 3600;
    params.not_after = date_time_ymd(1970, 1, 1) + Duration::from_secs(end_s);
    let certificate = params.self_signed(&KeyPair::generate()?)?.pem();
    let secret = format!(
        "apiVersion: v1\nkind: Secret\nmetadata: {{ name: tls }}\ntype: kubernetes.io/tls\ndata: {{ tls.crt: {}, tls.key: \"\" }}\n",
        BASE64.encode(certificate.as_bytes())
    );
    let files = [
        server("web", "1.0").file(),
        file("web/tls.yaml", &[&secret]),
    ];
    let about = "a certificate in a Secret ends in three days";
    Ok(incident("certificate-expiring", about, files)
        .kind("certificate", "a restart")
        .until(Sight::Verified)
        .expect([Pages(1), Repairs(0), Keeps("web")]))
}
