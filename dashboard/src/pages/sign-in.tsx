import { useEffect, useState } from "preact/hooks";
import { get, withQuery } from "../api/client";
import type { ProblemDocument, SignInWays } from "../api/documents";
import { farewell, session, signIn } from "../api/session";
import { Failure, Notice } from "../parts/notice";
import { Page } from "../parts/page";
import { address, go, ownPath, parameter } from "../shell/router";

export function SignInPage() {
  const [ways, setWays] = useState<SignInWays>();
  const [problem, setProblem] = useState<ProblemDocument | null>();
  const [next, error] = [ownPath(parameter("next")), parameter("error")];
  const link = new URLSearchParams(address.value.hash.slice(1)).get("link");
  useEffect(() => {
    void get<SignInWays>(withQuery("/api/sign-in", { error })).then((answer) => {
      setWays(answer.document);
      setProblem((known) => known ?? answer.problem ?? answer.document.problem);
    });
  }, [error]);
  useEffect(() => {
    if (link) {
      // The secret leaves the address bar and the history first.
      go(location.pathname + location.search, "replace");
      void signIn({ link }).then(setProblem);
    }
  }, [link]);
  // The session may come from this page, or from another tab.
  const isSignedIn = Boolean(session.value) && session.value?.via !== "loopback";
  useEffect(() => {
    if (isSignedIn) {
      go(next, "replace");
    }
  }, [isSignedIn, next]);
  return (
    <main class="sign-in">
      <img src="/icon.svg" alt="" width="40" height="40" />
      <Page title="Sign in to regraft">
        <div role="status">{farewell.value && !problem && <Notice tone="idle">{farewell.value}</Notice>}</div>
        {problem && <Failure problem={problem} />}
        {ways?.oidc && (
          <a class="button primary" href={withQuery("/auth/oidc", { next })} target="_self">
            Sign in with single sign-on
          </a>
        )}
        {ways?.token && <TokenForm isFirst={!ways.oidc} onAnswer={setProblem} />}
        <p>
          {ways?.oidc || ways?.token ? "Or run" : "Run"} <code>regraft dashboard</code> in a terminal, and open the link that it
          prints.
        </p>
      </Page>
    </main>
  );
}

function TokenForm({ isFirst, onAnswer }: { isFirst: boolean; onAnswer: (problem?: ProblemDocument) => void }) {
  const [token, setToken] = useState("");
  const submit = async (event: Event) => {
    event.preventDefault();
    onAnswer(undefined);
    onAnswer(await signIn({ token: token.trim() }));
  };
  return (
    <form onSubmit={submit}>
      <label class="field">
        Token
        <input
          type="password"
          required
          autocomplete="current-password"
          value={token}
          onInput={(event) => setToken(event.currentTarget.value)}
        />
      </label>
      <button type="submit" class={isFirst ? "primary" : undefined}>
        Sign in with the token
      </button>
    </form>
  );
}
