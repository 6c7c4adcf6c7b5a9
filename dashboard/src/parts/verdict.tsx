import type { ReleaseVerdict } from "../api/documents";
import { Badge, type Tone } from "./badge";

const VERDICTS: Record<ReleaseVerdict, [Tone, string]> = {
  Good: ["good", "Good"],
  TooLittleTraffic: ["idle", "Too little traffic"],
  Replaced: ["idle", "Replaced"],
  Pending: ["busy", "Pending"],
  Bad: ["bad", "Bad"],
};

/** A word of a newer member is shown as it is. */
export const verdictName = (verdict: ReleaseVerdict) => VERDICTS[verdict]?.[1] ?? verdict;

export function Verdict({ of }: { of: ReleaseVerdict }) {
  return <Badge tone={VERDICTS[of]?.[0] ?? "idle"}>{verdictName(of)}</Badge>;
}
