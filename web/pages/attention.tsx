// The part of the first page that names failing services, queues, placements and configurations. The verdict above it
// judges only the members, and a healthy cluster can hold applications that fail.
import { call } from "../api";
import { utf8, visible } from "../bytes";
import { duration } from "../format";
import { type Live, useLive } from "../live";
import { Badge } from "../parts";
import { href } from "../route";
import { RecipeLink, type RecipeState, type Survey } from "./recipes";
import type { Service } from "./services";

const SHOWN = 8; // of each kind, so that one kind cannot push the others off the screen
const RECIPE_KINDS = [
  ["queue", "Queue", "tasks"],
  ["placement", "Placement", "placements"],
  ["configuration", "Configuration", "configurations"],
] as const;

const More = ({ count, noun, page }: { count: number; noun: string; page: string }): JSX.Element | null =>
  count <= SHOWN ? null : (
    <li>
      <a href={href(page)}>More {noun}s fail</a>
    </li>
  );

const FailingServices = ({ services }: { services: Service[] }): JSX.Element => (
  <>
    {services.slice(0, SHOWN).map(({ name, problems, passing, warning, critical }) => (
      <li key={name}>
        Service <a href={href("services", { name: utf8(name) })}>{visible(name)}</a>: {problems?.join(", ")}{" "}
        {critical > 0 && passing + warning === 0 && <Badge tone="bad">down</Badge>}
      </li>
    ))}
    <More count={services.length} noun="service" page="services" />
  </>
);

const FailingRecipes = (props: { recipes: RecipeState[]; title: string; page: string }): JSX.Element => (
  <>
    {props.recipes.slice(0, SHOWN).map((recipe) => (
      <li key={recipe.name}>
        {props.title} <RecipeLink of={recipe} />: {visible(recipe.problems.join(", "))}
      </li>
    ))}
    <More count={props.recipes.length} noun={props.title.toLowerCase()} page={props.page} />
  </>
);

/** A list that has not arrived must not look like a list without failures. */
const Unchecked = ({ what, live }: { what: string; live: Live<unknown> }): JSX.Element | null =>
  live.data !== undefined && live.error === undefined ? null : (
    <p className="dim">
      {what} are not checked{live.error ? `: ${live.error.message}` : " yet"}.
    </p>
  );

export function Attention(): JSX.Element {
  const liveServices = useLive("failing services", () => call<{ found: Service[] }>("services"));
  const liveRecipes = useLive("failing recipes", () => call<Survey<RecipeState>>("recipes", { kind: "failing" }));
  const survey = liveRecipes.data;
  // The member sends the worst services first, so its limit leaves out the healthy ones.
  const services = (liveServices.data?.found ?? []).filter(({ problems }) => problems);
  const recipes = survey?.found ?? [];
  const fails = services.length + recipes.length > 0;
  const isCut = survey?.more || survey?.incomplete;
  const isChecked = !isCut && [liveServices, liveRecipes].every(({ data, error }) => data && !error);
  const calmTone = isChecked ? "good" : "plain";
  return (
    <section className={`notice attention ${fails ? "warn" : calmTone}`} aria-label="Applications">
      <h2>{fails ? "Applications need attention" : "Applications"}</h2>
      {fails && (
        <ul>
          <FailingServices services={services} />
          {RECIPE_KINDS.map(([kind, title, page]) => (
            <FailingRecipes
              key={kind}
              recipes={recipes.filter((one) => one.recipe === kind)}
              title={title}
              page={page}
            />
          ))}
        </ul>
      )}
      {!fails && isChecked && <p>No service, queue, placement or configuration that you may read is failing.</p>}
      <Unchecked what="Services" live={liveServices} />
      <Unchecked what="Queues, placements and configurations" live={liveRecipes} />
      {isCut && <p className="dim">Some are left out: see the pages Tasks, Placements and Configurations.</p>}
      {survey && survey.age_ms + survey.unchanged_ms > 10_000 && (
        <p className="dim">
          The tree is large, so it is read only every {duration(survey.age_ms + survey.unchanged_ms)}.
        </p>
      )}
    </section>
  );
}
