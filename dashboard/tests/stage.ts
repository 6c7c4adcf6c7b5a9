// The real members that the tests look at. crates/node/tests/people/browser starts them, and answers on this socket.

import { connect } from "node:net";
import { createInterface } from "node:readline";

interface Stage {
  /** Member 2 offers single sign-on too. The sessions of member 3 last four seconds. */
  members: [string, string, string];
  tokens: { operator: string; viewer: string };
  issuer: string;
  group: "shop" | "crowd";
}

type Request =
  | { commit: { file: string; from: string; to: string; subject: string } }
  | { regraft: string[] }
  | { kill: number }
  | { restart: number }
  | "rewrite"
  | "verified"
  | "crowd";

const { REGRAFT_STAGE, REGRAFT_STAGE_PORT } = process.env;
if (!REGRAFT_STAGE) {
  throw new Error("these tests need members: run `cargo xtask test people::browser`");
}

export const stage: Stage = JSON.parse(REGRAFT_STAGE);

const socket = connect(Number(REGRAFT_STAGE_PORT), "127.0.0.1");
const answers = createInterface({ input: socket })[Symbol.asyncIterator]();

export async function ask(request: Request): Promise<string> {
  socket.write(`${JSON.stringify(request)}\n`);
  const { text, error } = JSON.parse((await answers.next()).value);
  if (error) {
    throw new Error(error);
  }
  return text;
}

export function hangUp(): void {
  socket.end();
}

/** Pushes another tag for the image of an application. The tags `crash-…` and `nopull-…` fail. */
export function release(application: string, from: string, to: string, subject: string): Promise<string> {
  const file = application === "cart" ? "apps/cart/cart.yaml" : `apps/${application}/deployment.yaml`;
  return ask({ commit: { file, from: `${application}:${from}`, to: `${application}:${to}`, subject } });
}

interface Incident {
  id: string;
  application: string;
  openedAt: string;
  approval: { actor: string } | null;
  outcome: { kind: string; message: string } | null;
}

/** The newest incident of an application, as the command line shows it. */
export async function incidentOf(application: string): Promise<Incident> {
  const all: Incident[] = JSON.parse(await ask({ regraft: ["get", "incidents", "-o", "json"] }));
  const found = all.find((it) => it.application === application);
  if (!found) {
    throw new Error(`${application} has no incident`);
  }
  return found;
}
