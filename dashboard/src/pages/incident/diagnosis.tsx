// The possible causes of an incident, and its way up the ladder.

import type { Causes, Hypothesis, Story } from "../../api/documents";
import { Badge, capitalized, State } from "../../parts/badge";
import { Card, Fold } from "../../parts/page";
import { OwnWords, Revision, sentence, Words } from "../../parts/text";
import { Clock } from "../../parts/time";
import { percent } from "../../parts/units";

const RUNGS = ["observe", "mitigate", "remediate", "roll back", "escalate"];

/** Rounds down, as the messages do: a rule needs at least its confidence. */
const sure = (confidence: number) => percent(Math.floor(confidence * 100 + 1e-9) / 100);

function nameOf({ cause, subject }: Hypothesis): string {
  const name = cause === "change" ? "a change in Git" : cause;
  return subject ? `${name}, ${subject}` : name;
}

export function Diagnosis({ causes }: { causes: Causes }) {
  const all = causes.layers.flatMap((it) => it.hypotheses).toSorted((a, b) => b.confidence - a.confidence);
  const likeliest = all.find((it) => it.cause === causes.cause);
  return (
    <Fold
      title="Diagnosis"
      tools={likeliest ? `Most likely cause: ${nameOf(likeliest)} (${sure(likeliest.confidence)} confidence)` : causes.summary}
    >
      <ol class="chain" aria-label="From the workload to the commits">
        {causes.layers.map(({ layer, hypotheses }) => (
          <li key={layer} aria-current={likeliest && hypotheses.includes(likeliest) ? "true" : undefined}>
            <strong>{layer}</strong>
            {hypotheses.length === 0 && <span>no evidence</span>}
            {hypotheses.map((it) => (
              <span>{it.cause === layer ? sure(it.confidence) : `${it.cause}, ${sure(it.confidence)}`}</span>
            ))}
          </li>
        ))}
      </ol>
      <ul class="items">
        {all.map((it) => (
          <Weighed hypothesis={it} />
        ))}
      </ul>
    </Fold>
  );
}

function Weighed({ hypothesis: it }: { hypothesis: Hypothesis }) {
  const side = (word: string, texts: string[]) =>
    texts.map((text) => (
      <li>
        <strong>{word}</strong> <Words>{text}</Words>
      </li>
    ));
  return (
    <li>
      <strong>
        <Words>{capitalized(nameOf(it))}</Words>
      </strong>{" "}
      <Badge tone="idle">{sure(it.confidence)} confidence</Badge>
      <ul class="clues">
        {side("For", it.evidenceFor)}
        {side("Against", it.evidenceAgainst)}
      </ul>
    </li>
  );
}

export function Ladder({ story: { rung, attempts = [], repair, hindsight } }: { story: Story }) {
  const Section = attempts.length > 0 || hindsight?.grade === "wrong" ? Card : Fold;
  return (
    <Section title="Steps taken" tools={`Latest step: ${rung}`}>
      <ol class="chain" aria-label="Steps, from the mildest to the strongest">
        {RUNGS.map((it) => (
          <li key={it} aria-current={it === rung ? "step" : undefined}>
            <strong>{it}</strong>
            {attempts.some((attempt) => attempt.rung === it) && <span>did not help</span>}
            {it === rung && <span>reached</span>}
          </li>
        ))}
      </ol>
      <ul class="items">
        {attempts.map((it) => (
          <li key={it.plan}>
            <strong>{it.action}</strong> <Revision id={it.commit} /> at <Clock at={it.at} />
            <p>
              <OwnWords>{`It ${it.change}. ${it.rule && `Rule: ${it.rule}. `}${sentence(it.result)}`}</OwnWords>
            </p>
          </li>
        ))}
        {repair?.rule && (
          <li>
            <strong>{repair.action}</strong>
            <p>
              <OwnWords>{`Rule: ${repair.rule}.`}</OwnWords>
            </p>
          </li>
        )}
        {hindsight && (
          <li>
            <strong>In hindsight</strong> <State word={hindsight.grade} />
            <p>
              <Words>{sentence(hindsight.message)}</Words>
            </p>
          </li>
        )}
      </ul>
    </Section>
  );
}
