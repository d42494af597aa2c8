// The list of locks, groups, queues, placements or configurations that a survey of all keys has found.
import type { ReactNode } from "react";
import { call } from "../api";
import { type Bytes, show, visible } from "../bytes";
import { duration, number } from "../format";
import { useLive } from "../live";
import { Badge, Empty, Filter, Loaded, Notice, Table } from "../parts";
import { go, href, type Query } from "../route";
import type { Holders } from "./holders";

export interface Survey<T> {
  found: T[];
  holders: Holders;
  more?: boolean;
  age_ms: number;
  unchanged_ms: number; // the time until the next survey is due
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

/** A queue, placement or configuration, with the figures and problems that `witan list` prints, too. */
export interface RecipeState {
  name: string;
  recipe: "queue" | "placement" | "configuration";
  figures: Record<string, number>;
  problems: string[];
}

const PAGE_OF_KIND = { queue: "tasks", placement: "placements", configuration: "configurations" };

export const RecipeLink = ({ of }: { of: RecipeState }): JSX.Element => (
  <a className="code" href={href(PAGE_OF_KIND[of.recipe], { name: atob(of.name) })}>
    {show(atob(of.name))}
  </a>
);

/** All recipes of a kind have the same figures. */
const figureColumns = (one?: RecipeState): string[] =>
  Object.keys(one?.figures ?? {}).map((name) => `#${name.charAt(0).toUpperCase()}${name.slice(1)}`);

/** The state of each recipe, and a link to its page. */
export const Names = (props: Listing): JSX.Element => (
  <Recipes<RecipeState> {...props}>
    {(found) => (
      <Table columns={["Name", "State", ...figureColumns(found[0])]}>
        {found.map((recipe) => (
          <tr key={recipe.name}>
            <td>
              <RecipeLink of={recipe} />
            </td>
            <td>
              {recipe.problems.length === 0 && <Badge tone="good">ok</Badge>}
              {recipe.problems.map((problem) => (
                <div key={problem}>
                  <Badge tone="bad">{visible(problem)}</Badge>
                </div>
              ))}
            </td>
            {Object.entries(recipe.figures).map(([name, value]) => (
              <td key={name} className="n">
                {number(value)}
              </td>
            ))}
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
