use super::commit::{committed, proposal};
use super::world::{AT, World, always};

#[test]
fn an_updated_proposal_brings_its_edits_until_somebody_changes_a_file() {
    let world = World::new();
    let good = world.change("apps/web/a.yaml", b"image: web:1\n");
    let bad = world.change("apps/web/a.yaml", b"image: web:oops\n");
    let mut repository = world.repository();
    let request = proposal(&world, &bad, &good);
    let branch = request.push_to.as_str();
    let ours = committed(repository.commit(&request, AT, &always()));
    world.change("README.md", b"read me\n");
    world.git(&["fetch", "-q", "origin", branch]);
    world.git(&["checkout", "-q", "FETCH_HEAD"]);
    let mut brings_after = |command: &[&str]| {
        world.git(&["add", "-A"]);
        world.git(command);
        world.git(&["push", "-qf", "origin", &format!("HEAD:{branch}")]);
        let tip = world.tip(branch);
        assert!(
            !repository
                .brings_exactly(branch, &ours, &request.edits)
                .unwrap()
        );
        repository
            .brings_exactly(branch, &tip, &request.edits)
            .unwrap()
    };
    assert!(brings_after(&["merge", "-q", "--no-edit", "main"]));
    // The commit still looks like an update of the branch.
    world.write("apps/other/a.yaml", b"image: other:2\n");
    assert!(!brings_after(&["commit", "-q", "--amend", "--no-edit"]));
    world.git(&["rm", "-qr", "apps/other"]);
    assert!(brings_after(&["commit", "-qm", "Remove it"]));
    world.write("apps/web/a.yaml", b"image: web:2\n");
    assert!(!brings_after(&["commit", "-qm", "Try another image"]));
}
