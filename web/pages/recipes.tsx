// The list of locks, groups, queues, placements or configurations that a survey of all keys has found.
import type { ReactNode } from "react";
import { call } from "../api";
import { type Bytes, show } from "../bytes";
import { duration } from "../format";
import { useLive } from "../live";
import { Empty, Filter, Loaded, Notice, Table } from "../parts";
import { go, href, type Query } from "../route";
import type { Holders } from "./holders";

interface Survey<T> {
  found: T[];
  holders: Holders;
  more?: boolean;
  age_ms: number;
  unchanged_ms: number;
  incomplete?: boolean;
}

interface Listing {
  page: string;
  title: string;
  kind: string;
  command: string; // makes one
  query: Query;
}

export function Recipes<T>(
  props: Listing & { children: (found: T[], holders: Holders, refresh: () => void) => ReactNode },
): JSX.Element {
  const { kind, query } = props;
  const live = useLive(`${kind} ${query.filter}`, () =>
    call<Survey<T>>("recipes", { kind, filter: btoa(query.filter ?? "") }),
  );
  return (
    <>
      <h1>{props.title}</h1>
      <Filter label="Name" value={query.filter} onChange={(filter) => go(props.page, { filter })} />
      <Loaded live={live}>
        {({ found, holders, more, age_ms, unchanged_ms, incomplete }) => (
          <>
            {incomplete && <Notice tone="warn">The tree has too many such keys, so some are left out.</Notice>}
            {found.length > 0 ? (
              props.children(found, holders, live.refresh)
            ) : (
              <Empty command={props.command}>
                {query.filter ? "None matches." : "There are none that you may read."}
              </Empty>
            )}
            {more && <p className="dim">There are more. The filter finds them.</p>}
            {age_ms + unchanged_ms > 3000 && (
              <p className="dim">
                The tree is large, so this list is renewed only every {duration(age_ms + unchanged_ms)}.
              </p>
            )}
          </>
        )}
      </Loaded>
    </>
  );
}

/** Links to the page of each name. */
export const Names = (props: Listing): JSX.Element => (
  <Recipes<{ name: string }> {...props}>
    {(found) => (
      <Table columns={["Name"]}>
        {found.map(({ name }) => (
          <tr key={name}>
            <td>
              <a className="code" href={href(props.page, { name: atob(name) })}>
                {show(atob(name))}
              </a>
            </td>
          </tr>
        ))}
      </Table>
    )}
  </Recipes>
);

export const Heading = ({ noun, name }: { noun: string; name: Bytes }): JSX.Element => (
  <h1>
    {noun}{" "}
    <a className="code" href={href("keys", { prefix: `${name}/` })}>
      {show(name)}
    </a>
  </h1>
);
