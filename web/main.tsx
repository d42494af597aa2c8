// The frame around the pages: navigation, login, theme, and the state of the connection.
import { Component, type ReactNode, useEffect, useRef, useState } from "react";
import { createRoot } from "react-dom/client";
import { call, type Failure, setToken, storedToken, useLink } from "./api";
import { visible } from "./bytes";
import { time } from "./format";
import { useLive } from "./live";
import { AccessPage } from "./pages/access";
import { ClusterPage } from "./pages/cluster";
import { ConfigurationsPage } from "./pages/configurations";
import { DatacentersPage } from "./pages/datacenters";
import { IntentionsPage } from "./pages/intentions";
import { KeyPage } from "./pages/key";
import { KeysPage } from "./pages/keys";
import { LoadPage } from "./pages/load";
import { GroupsPage, LocksPage } from "./pages/locks";
import { Login } from "./pages/login";
import { NodesPage } from "./pages/nodes";
import { PlacementsPage } from "./pages/placements";
import { ServicesPage } from "./pages/services";
import { SessionsPage } from "./pages/sessions";
import { TasksPage } from "./pages/tasks";
import { Endpoint, Notice, sentence } from "./parts";
import { href, type Query, useRoute } from "./route";
import { confirmDiscard } from "./unsaved";
import "./main.css";

interface Page {
  name: string;
  title: string;
  View: (props: { query: Query }) => JSX.Element;
  needsKeys?: boolean;
}

const PAGES: Page[] = [
  { name: "cluster", title: "Cluster", View: ClusterPage },
  { name: "load", title: "Load", View: LoadPage, needsKeys: true },
  { name: "keys", title: "Keys", View: KeysPage, needsKeys: true },
  { name: "services", title: "Services", View: ServicesPage },
  { name: "nodes", title: "Nodes", View: NodesPage },
  { name: "intentions", title: "Intentions", View: IntentionsPage },
  { name: "datacenters", title: "Datacenters", View: DatacentersPage },
  { name: "sessions", title: "Sessions", View: SessionsPage },
  { name: "locks", title: "Locks", View: LocksPage, needsKeys: true },
  { name: "groups", title: "Groups", View: GroupsPage, needsKeys: true },
  { name: "tasks", title: "Tasks", View: TasksPage, needsKeys: true },
  { name: "placements", title: "Placements", View: PlacementsPage, needsKeys: true },
  { name: "configurations", title: "Configurations", View: ConfigurationsPage, needsKeys: true },
  { name: "access", title: "Access", View: AccessPage },
];

interface Visitor {
  access_control: boolean;
  access_trial?: boolean;
  user?: string;
  endpoint?: string;
  confined_to?: string;
}

function ThemeChoice(): JSX.Element {
  const [theme, setTheme] = useState(localStorage.getItem("witan-theme") ?? "auto");
  useEffect(() => {
    document.documentElement.dataset.theme = theme;
    localStorage.setItem("witan-theme", theme);
  }, [theme]);
  return (
    <select aria-label="Theme" value={theme} onChange={(event) => setTheme(event.target.value)}>
      <option value="auto">System theme</option>
      <option value="light">Light</option>
      <option value="dark">Dark</option>
    </select>
  );
}

function Account({
  visitor,
  onLogin,
  onLogout,
}: {
  visitor?: Visitor;
  onLogin: () => void;
  onLogout: () => void;
}): JSX.Element | null {
  if (!visitor?.access_control) return null;
  return (
    <>
      {visitor.user && <span className="dim">{visible(visitor.user)}</span>}
      <button type="button" onClick={storedToken() === null ? onLogin : onLogout}>
        {storedToken() === null ? "Log in" : "Log out"}
      </button>
    </>
  );
}

function LinkState(): JSX.Element | null {
  const { lostSince, hasLeader } = useLink();
  if (lostSince !== undefined) {
    return (
      <Notice tone="bad">
        The connection to this member is lost since {time(lostSince)}, so the page is out of date. It continues by
        itself when the member answers; each other member has a console, too.
      </Notice>
    );
  }
  return hasLeader ? null : (
    <Notice tone="warn">
      This member has no leader: its data may be old, and changes fail. <a href={href("cluster")}>Cluster</a> says what
      to do.
    </Notice>
  );
}

/** Keeps the navigation usable if a page cannot show its data. */
class Fence extends Component<{ children: ReactNode }, { error?: Error }> {
  override state: { error?: Error } = {};
  static getDerivedStateFromError = (error: Error): object => ({ error });
  override render(): ReactNode {
    const { error } = this.state;
    return error ? <Notice tone="bad">This page cannot be shown: {error.message}</Notice> : this.props.children;
  }
}

function App(): JSX.Element {
  const { page, query } = useRoute();
  const { data, error } = useLive("visitor", () => call<Visitor>("visitor"), 5000);
  // A page stays while its member fails or its token is renewed, so that an edit survives. Another user gets a new page.
  const last = useRef<{ visitor?: Visitor; owner?: string; users: number }>({ users: 0 }).current;
  last.visitor = data ?? last.visitor;
  const { visitor } = last;
  const isLost = useLink().lostSince !== undefined;
  const [anonymous, setAnonymous] = useState(false);
  const [logoutFailure, setLogoutFailure] = useState<string>();
  const main = useRef<HTMLElement>(null);
  const section = PAGES.find(({ name }) => name === (page === "key" ? "keys" : page));
  const View = page === "key" ? KeyPage : section?.View;
  const asksLogin = visitor?.access_control && !visitor.user && !anonymous;
  if (data && !asksLogin) {
    if (last.owner && last.owner !== data.user) ++last.users;
    last.owner = data.user ?? "";
  }
  useEffect(() => {
    if (asksLogin) document.querySelector("dialog")?.close(); // it would block the login
  }, [asksLogin]);
  const logOut = (): void => {
    const leaves = confirmDiscard();
    if (!leaves) return;
    last.owner = undefined;
    ++last.users;
    // The tab forgets the token in any case, so that the next person at this browser cannot use it.
    const token = storedToken();
    setToken(null);
    setLogoutFailure(undefined);
    call("logout", {}, token).catch((failure: Failure) => {
      if (failure.status !== 401) setLogoutFailure(failure.message);
    });
  };
  useEffect(() => {
    document.title = `${section?.title ?? "No such page"} · Witan`;
    main.current?.focus({ preventScroll: true });
  }, [section]);
  return (
    <>
      <header>
        <a className="brand" href={href("cluster")}>
          <img src="icon.svg" alt="" />
          Witan
        </a>
        <nav aria-label="Pages">
          {PAGES.map((one) => (
            <a key={one.name} href={href(one.name)} aria-current={one === section ? "page" : undefined}>
              {one.title}
            </a>
          ))}
        </nav>
        <div className="bar">
          <Account visitor={visitor} onLogin={() => setAnonymous(false)} onLogout={logOut} />
          <ThemeChoice />
        </div>
      </header>
      <main ref={main} tabIndex={-1}>
        <LinkState />
        {!visitor && error && error.status !== 0 && <Notice tone="bad">{sentence(error.message)}</Notice>}
        {visitor?.access_trial && (
          <Notice tone="warn">
            Access control is on trial and denies nothing; see <code>witan auth trial report</code>.
          </Notice>
        )}
        {visitor?.confined_to && section?.needsKeys && (
          <Notice tone="plain">
            Without access control, Consul's port shows only the keys below <code>{visitor.confined_to}</code>. The
            console on the etcd port has all keys.
          </Notice>
        )}
        {asksLogin && logoutFailure && (
          <Notice tone="warn">
            This tab has forgotten your login, but a copy of its token may stay valid. {sentence(logoutFailure)}
          </Notice>
        )}
        {asksLogin && <Login onSkip={() => setAnonymous(true)} />}
        {visitor && last.owner !== undefined && (
          <div hidden={asksLogin} className={isLost ? "stale" : undefined}>
            <Fence key={`${last.users} ${page} ${query.key ?? query.name}`}>
              <Endpoint.Provider value={visitor.endpoint}>
                {View ? <View query={query} /> : <h1>No such page</h1>}
              </Endpoint.Provider>
            </Fence>
          </div>
        )}
      </main>
    </>
  );
}

const root = document.getElementById("app");
if (root) createRoot(root).render(<App />);
