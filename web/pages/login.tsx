// The login with a password, or with a token of Consul.
import type { FormEvent } from "react";
import { call, setToken } from "../api";
import { useAction } from "../parts";

async function tokenOf(form: FormData): Promise<string> {
  if (form.has("user")) {
    const login = { user: form.get("user"), password: form.get("password") };
    return (await call<{ token: string }>("login", login, null)).token;
  }
  const token = String(form.get("token")).trim();
  if (!/^[!-~]+$/.test(token)) throw new Error("a token has only visible characters of ASCII");
  await call("visitor", {}, token);
  return token;
}

export function Login({ onSkip }: { onSkip: () => void }): JSX.Element {
  const action = useAction();
  const submit = (event: FormEvent<HTMLFormElement>): void => {
    event.preventDefault();
    const form = new FormData(event.currentTarget);
    action.run(async () => setToken(await tokenOf(form)));
  };
  return (
    <section className="card login">
      <h1>Log in</h1>
      {location.protocol === "http:" && !isSecureContext && (
        <p className="dim">This port has no TLS, so the network can read the password.</p>
      )}
      {action.failure}
      <form onSubmit={submit}>
        <label>
          User <input name="user" autoComplete="username" required />
        </label>
        <label>
          Password <input name="password" type="password" autoComplete="current-password" />
        </label>
        <button type="submit" className="primary" disabled={action.busy}>
          Log in
        </button>
      </form>
      <form onSubmit={submit}>
        <label>
          Or a token of Consul <input name="token" type="password" autoComplete="off" required />
        </label>
        <button type="submit" disabled={action.busy}>
          Use the token
        </button>
      </form>
      <button type="button" onClick={onSkip}>
        Continue without a login
      </button>
    </section>
  );
}
