//! A weighted backend that fails, with a real member, API server and Git. No proxy runs.

use crate::shop::{Setup, Shop, deployment};
use regraft_testbed::{TestDir, definition};
use serde_json::json;

const ROUTE: &str = "shop/route.yaml";
const HTTP_ROUTE: &str = "\
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: site
spec:
  rules:
    - backendRefs:
        - name: blue
          port: 80
          weight: 70 # the old one
        - {name: green, port: 80, weight: 30}
";
/// Flagger makes its Canary the controller of a route.
const OF_FLAGGER: &str = "\
apiVersion: networking.istio.io/v1
kind: VirtualService
metadata:
  name: canary
spec:
  http:
    - route:
        - {destination: {host: blue}, weight: 50}
        - {destination: {host: green}, weight: 50}
";

#[test]
fn the_weight_of_a_failing_backend_moves_after_a_review_and_comes_back() {
    let kinds = definition("gateway.networking.k8s.io/v1", "HTTPRoute")
        + &definition("networking.istio.io/v1", "VirtualService");
    let files = [
        ("shop/kinds.yaml", kinds),
        ("shop/blue.yaml", deployment("blue", json!({}))),
        ("shop/green.yaml", deployment("green", json!({}))),
        ("shop/canary.yaml", OF_FLAGGER.to_owned()),
        (ROUTE, HTTP_ROUTE.to_owned()),
    ];
    let setup = Setup {
        policy: json!({"scaleBackAfter": "5s"}),
        files: &files,
        ..Setup::default()
    };
    let shop = Shop::start(TestDir::new("routes").unwrap(), setup);
    let owner = json!({"apiVersion": "flagger.app/v1beta1", "kind": "Canary", "name": "web", "uid": "7", "controller": true});
    let canary = "/apis/networking.istio.io/v1/namespaces/default/virtualservices/canary";
    shop.api()
        .merge(canary, &json!({"metadata": {"ownerReferences": [owner]}}))
        .unwrap();

    shop.kubectl("annotate pods -l app=green testbed.regraft.dev/fault=crash");
    let proposed = shop.incident("FailingBackend", |it| it["phase"] == "Proposed");
    assert_eq!(
        proposed["signals"]["east"].as_array().unwrap().len(),
        1,
        "{proposed:#}"
    );
    shop.approve(&proposed);
    let shifted = shop.incident("FailingBackend", |it| it["phase"] == "Ended");
    assert_eq!(shifted["outcome"]["kind"], "Verified", "{shifted:#}");
    let expected = HTTP_ROUTE.replace("70", "100").replace("30", "0");
    assert_eq!(shop.file(ROUTE).trim_end(), expected.trim_end());

    shop.kubectl("delete pods -l app=green");
    let back = shop.incident("BackendRecovered", |it| it["phase"] == "Ended");
    assert_eq!(back["outcome"]["kind"], "Verified", "{back:#}");
    assert_eq!(shop.file(ROUTE).trim_end(), HTTP_ROUTE.trim_end());
    assert_eq!(
        shop.file("shop/canary.yaml").trim_end(),
        OF_FLAGGER.trim_end()
    );
}
