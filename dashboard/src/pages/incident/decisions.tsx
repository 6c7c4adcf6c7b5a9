// Approve, veto and suspend.

import { useState } from "preact/hooks";
import { path } from "../../api/client";
import type { IncidentDetail, Repair, Story } from "../../api/documents";
import { act } from "../../api/session";
import { Action, Actions, ApplicationPause } from "../../parts/actions";
import { Confirmation } from "../../parts/dialog";
import { Diff, Rendered } from "../../parts/diff";
import { Notice } from "../../parts/notice";
import { OwnWords, short } from "../../parts/text";

export function Decisions({ incident: { story, suspension } }: { incident: IncidentDetail }) {
  const lacksDiff = story.canApprove && !story.repair?.diff;
  return (
    <Actions whyOff={lacksDiff ? "You can approve once the member has read the diff from Git." : undefined}>
      <Action label="Approve" class="primary" isOff={lacksDiff} isHidden={!story.canApprove}>
        {(close) => <Approval story={story} onClose={close} />}
      </Action>
      <Action label="Veto" isHidden={!story.canVeto}>
        {(close) => <Veto story={story} onClose={close} />}
      </Action>
      <ApplicationPause name={story.application} suspension={suspension} />
    </Actions>
  );
}

/** Sends the hash of the diff in the dialog. That diff changes only when the person asks for the new one. */
function Approval({ story, onClose }: { story: Story; onClose: () => void }) {
  const [shown, show] = useState<Repair | null>(story.repair);
  const hasChanged = story.repair?.diffHash !== shown?.diffHash;
  const showNew = story.repair?.diff && (
    <button type="button" onClick={() => show(story.repair)}>
      Show the new diff
    </button>
  );
  return (
    <Confirmation
      title={`Approve the repair of ${story.application}?`}
      verb="Approve"
      isBlocked={hasChanged || !story.canApprove || !shown?.diff}
      send={() => act(path`/api/incidents/${story.id}/approve`, { diffHash: shown?.diffHash })}
      onClose={onClose}
    >
      <p>
        regraft commits exactly this change to <code>{story.branch}</code>, and verifies it.
      </p>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: it takes the first focus, so the dialog opens at the top of a long diff */}
      <div class="review" tabIndex={0}>
        <Diff text={shown?.diff ?? ""} label="The change to approve" />
        {shown && shown.rendered.length > 0 && <Rendered lines={shown.rendered} />}
      </div>
      <div role="alert">
        {!story.canApprove && <Notice tone="warn">This proposal no longer waits for an approval: {story.headline}.</Notice>}
        {story.canApprove && hasChanged && (
          <Notice tone="warn" action={showNew}>
            The proposal has changed since you opened this dialog.
          </Notice>
        )}
      </div>
    </Confirmation>
  );
}

function Veto({ story, onClose }: { story: Story; onClose: () => void }) {
  const commit = story.repair?.commit;
  return (
    <Confirmation
      title={`Veto the repair of ${story.application}?`}
      verb="Veto"
      asks="Reason"
      isDangerous
      send={(reason) => act(path`/api/incidents/${story.id}/veto`, { reason })}
      onClose={onClose}
    >
      <p>A veto forbids this repair. The audit log keeps your name and your reason.</p>
      {commit && (
        <Notice tone="warn">
          <OwnWords>{`The repair is already committed, and a veto keeps the commit. To undo it, push \`git revert ${short(commit)}\`.`}</OwnWords>
        </Notice>
      )}
    </Confirmation>
  );
}
