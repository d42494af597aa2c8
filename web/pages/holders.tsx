// The holder of a lease or session, and the button that ends the lease or session.
import { useState } from "react";
import { sendChange } from "../api";
import { visible } from "../bytes";
import { Confirm } from "../parts";

export interface Holder {
  kind: "etcd" | "zookeeper" | "consul";
  hidden?: boolean;
  may_end?: boolean;
  user?: string;
  description?: string; // of the token
  address?: string;
  name?: string; // of Consul's session, with the next field
  node?: string;
}

/** By id. A lease or session that has ended is missing. */
export type Holders = Record<string, Holder | undefined>;

export function HolderText({ holder }: { holder?: Holder }): JSX.Element {
  if (!holder) return <span className="dim">has ended</span>;
  const { hidden, user, description, address } = holder;
  if (hidden) return <span className="dim">hidden from you</span>;
  if (!user && !address) return <span className="dim">unknown</span>;
  return (
    <>
      {user && <div>{visible(description ? `${description} (${user})` : user)}</div>}
      {address && <div className="code id">{visible(address)}</div>}
    </>
  );
}

const EFFECTS = {
  etcd: "All keys of the lease are deleted, and so all its locks are released.",
  zookeeper: "All ephemeral znodes of the session are deleted, and so all its locks are released.",
  consul: "All entries that the session has locked are released or deleted, and its lock delay begins.",
};

/** The row of the button needs a React key with `id`, so that an open dialog never changes to another session. */
export function EndButton(props: { id: string; holder?: Holder; onEnded: () => void }): JSX.Element | null {
  const { id, holder } = props;
  const [asks, setAsks] = useState(false);
  if (!holder?.may_end) return null;
  const noun = holder.kind === "etcd" ? "lease" : "session";
  const end = (): Promise<void> => sendChange("end_session", { kind: holder.kind, id }).then(props.onEnded);
  return (
    <>
      <button type="button" aria-label={`End ${visible(id)}`} onClick={() => setAsks(true)}>
        End
      </button>
      {asks && (
        <Confirm verb={`End the ${noun}`} work={end} onClose={() => setAsks(false)}>
          <p>
            End the {noun} <code>{visible(id)}</code> of this client?
          </p>
          <div className="card">
            <HolderText holder={holder} />
          </div>
          <p>{EFFECTS[holder.kind]} The client is not stopped, and may go on working until it notices the end.</p>
        </Confirm>
      )}
    </>
  );
}
