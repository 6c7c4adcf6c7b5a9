import { useDocument } from "../api/document";
import type { MemberDocument, MemberList } from "../api/documents";
import { State } from "../parts/badge";
import { Loaded } from "../parts/notice";
import { Card, Page } from "../parts/page";
import { type Column, Table } from "../parts/table";
import { count, Words } from "../parts/text";

const COLUMNS: Column<MemberDocument>[] = [
  { title: "Member", kind: "name", cell: (it) => `${it.id}${it.answering ? " (this one)" : ""}` },
  { title: "Role", cell: (it) => it.role },
  { title: "Contact", cell: (it) => <State word={it.contact} /> },
  { title: "Runs in", cell: (it) => it.runsIn ?? null },
  { title: "Round trips", kind: "value", cell: roundTrips },
  { title: "Address", kind: "value", cell: (it) => it.address || null },
  { title: "Log index", kind: "value", cell: (it) => it.applied?.toLocaleString("en") ?? null },
  { title: "Entries behind", kind: "value", cell: (it) => it.behind?.toLocaleString("en") ?? null },
  { title: "Message", kind: "text", cell: (it) => <Words>{message(it)}</Words> },
];

export function MembersPage() {
  const members = useDocument<MemberList>("/api/members", "beats");
  return (
    <Page title="Members" below="The replicas of regraft, which share their state through Raft">
      <Card title={members.document ? count(members.document.items.length, "member") : "Members"}>
        <Loaded reading={members}>
          {({ items }) => (
            <Table
              label="Members"
              columns={COLUMNS}
              rows={items.toSorted((a, b) => Number(hasProblem(b)) - Number(hasProblem(a)))}
              id={(it) => it.id}
              empty="This member has not joined the others yet."
            />
          )}
        </Loaded>
      </Card>
    </Page>
  );
}

function roundTrips({ roundTrips }: MemberDocument): string | null {
  return roundTrips?.map(({ to, ms }) => `${ms} ms to ${to}`).join(", ") ?? null;
}

function hasProblem({ fullDisk, sicknesses, trouble, contact }: MemberDocument): boolean {
  return Boolean(fullDisk || sicknesses?.length || trouble) || contact === "Unreachable";
}

function message({ fullDisk, sicknesses, trouble, contact }: MemberDocument): string {
  if (fullDisk) {
    return `Its disk is full: ${fullDisk}`;
  }
  const [gravest, ...others] = sicknesses ?? [];
  if (gravest) {
    const more = others.length > 0 ? ` It has ${count(others.length, "more problem")}.` : "";
    return `It ${gravest.message}; ${gravest.next}.${more}`;
  }
  return trouble ?? (contact === "Unknown" ? "This member has no word of it." : "");
}
