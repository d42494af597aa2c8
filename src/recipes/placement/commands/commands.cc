// The arguments and help texts of `witan placement`.
#include <cstdint>
#include <utility>
#include <vector>

#include "program/cli/keep_trying.h"
#include "program/cli/subcommand.h"
#include "recipes/placement/commands/actions.h"
#include "recipes/placement/commands/spec.h"

namespace witan::cli {
namespace {

constexpr ExitMeaning kNotThePrimary{"125", "the token is not the primary's"};
constexpr ExitMeaning kSecondSignal{"128+N", "a second signal N has ended the command"};

constexpr std::string_view kPlacementCreateHelp = R"(Examples:
  witan placement create /placement/db --partitions 64 --replicas 3
      each partition gets a primary and two other replicas; a second command with equal flags changes nothing
  witan placement create /placement/db --partitions 64 --replicas 3 --strict --min-holders 2
      only a replica with all acknowledged writes becomes the primary; see `witan placement admit --help`
  witan placement create /placement/index --partitions 8 --replicas 2 --model-file model.json
A model file lists the states with a bound, the state of all other replicas, the states that a replica only passes
through, and last the state of a participant without a replica:
  {"states": [{"name": "writer", "bound": 1}, {"name": "reader"}, {"name": "offline"}],
   "transitions": [{"from": "offline", "to": "reader"}, {"from": "reader", "to": "writer"},
                   {"from": "writer", "to": "reader"}, {"from": "reader", "to": "offline"}]}
)";

constexpr std::string_view kPlacementEnsureHelp = R"(Examples:
  witan placement ensure /placement/db --partitions 64 --replicas 3
      creates the placement if it is missing, and otherwise keeps the settings that an operator has changed
The command suits each start of a service. It fails if the partitions, the model or --strict differ.
)";

constexpr std::string_view kPlacementHoldersHelp = R"(Examples:
  witan placement holders /placement/db --partition 7 --fencing-token 4697
      prints the id, a tab and the address of each holder; all of them must have a write before it is acknowledged
)";

constexpr std::string_view kPlacementAdmitHelp = R"(Examples:
  witan placement admit /placement/db "$ticket" --partition 7 --fencing-token 4697
      makes the replica that has sent its WITAN_TICKET a holder, so that the replica can become the primary
The replica must have all earlier writes, and no write may run between the end of the copy and the end of this command.
After an error, the replica counts as a holder until `witan placement remove-holder` succeeds.
)";

constexpr std::string_view kPlacementRemoveHolderHelp = R"(Examples:
  witan placement remove-holder /placement/db db2 --partition 7 --fencing-token 4697
      after a success, the primary may acknowledge writes without db2; db2 goes offline, and copies again
The exit code is 1 if fewer holders than --min-holders would remain, and 125 if the token is no longer the primary's.
)";

constexpr std::string_view kPlacementJoinHelp = R"(Examples:
  witan placement join /placement/db --id db1 --zone a -- ./change-role
      runs ./change-role for each transition of a replica, until a signal ends the participant
The program gets these variables:
  WITAN_ID, WITAN_PARTITION   the participant and the partition
  WITAN_FROM, WITAN_TO        the states: offline, replica or primary by default; WITAN_FROM may also be error
  WITAN_REASON                assigned; dropped (the data may be deleted); stopped; lost (the role has ended); reset
  WITAN_FENCING_TOKEN         to or from primary: higher for each new primary of the partition
  WITAN_FENCING_KEY           a key whose create revision equals the token as long as the role lasts
In a transition upwards, these variables say who has the data:
  WITAN_ORIGIN                own; copy (from a holder); new-partition; new-epoch (no holder is left)
  WITAN_EPOCH                 1 at first, and one more with each start of the partition without a holder
  WITAN_HELD_EPOCH            the epoch in which this participant was last a holder, or 0
  WITAN_HOLDERS               a line for each other holder that is online: the id, a tab and the address
  WITAN_PRIMARY               the id of the primary, if there is one; WITAN_PRIMARY_ADDRESS is its address
  WITAN_TICKET                in a strict placement, the primary needs this text for `witan placement admit`
Several programs run at once, but one at a time for a partition. An exit code other than 0 puts the replica into the
error state, with the end of standard error as the text. After the transition timeout, the program gets SIGTERM, and
SIGKILL two seconds later. Processes that stay in the program's process group end with the program.
The first SIGTERM or SIGINT hands the replicas over and exits with 0. A second signal ends the participant at once.
)";

constexpr std::string_view kPlacementShowHelp = R"(Examples:
  witan placement show /placement/db
      prints a summary, the participants, and a grid of the partitions; a long list keeps the rows that need attention
  witan placement show /placement/db --wait 1m --json
      waits until no transition runs or is due, and prints everything as one object
  witan placement show /placement/db --wait 1m --ready
      also waits until each partition has a primary; without --ready, a missing primary is only a warning
  witan placement show /placement/db --for-key user-17
      prints the replicas of the partition of this key, with their addresses, and the holders of its data
)";

constexpr std::string_view kPlacementPlanHelp = R"(Examples:
  witan placement plan /placement/db
      prints the replicas and primaries that would move, and why
  witan placement plan /placement/db --replicas 2 --without db3
      the same with other settings and without a participant; nothing is changed
)";

constexpr std::string_view kPlacementSetHelp = R"(Examples:
  witan placement set /placement/db --replicas 3 --delay 5m
      changes these settings, and keeps the others; `witan placement plan` with the same flags shows the effect
  witan placement set /placement/db --maintenance on
  witan placement set /placement/db --prefer 7=db2,db1
      gives partition 7 to these participants, with db2 as the primary; --prefer 7= ends the preference
  witan placement set /placement/db --accept-loss
      builds the replicas of the absent participants anew on others, also if the placement is frozen
  witan placement set /placement/db --accept-data-loss 7
      starts partition 7 without the holders that it waits for; acknowledged writes may be lost
)";

constexpr std::string_view kPlacementDrainHelp = R"(Examples:
  witan placement drain /placement/db db1
      moves the replicas of db1 to other participants, and returns when db1 can stop without harm
  witan placement drain /placement/db db1 --restart
      moves only the primaries; the replicas go offline, and wait for db1 during the delay
The participant stays drained until `witan placement enable`, also after Ctrl-C, --wait and its own restart. The exit
code is 4 for an unknown participant, and 124 after --wait.
)";

constexpr std::string_view kPlacementEnableHelp = R"(Examples:
  witan placement enable /placement/db db1
      ends the drain of db1, so that db1 gets replicas again
)";

constexpr std::string_view kPlacementResetHelp = R"(Examples:
  witan placement reset /placement/db
      takes all replicas in the error state offline, so that the controller can start them again
  witan placement reset /placement/db db1 --partition 7
      the same for one replica
)";

constexpr std::string_view kPlacementDeleteHelp = R"(Examples:
  witan placement delete /placement/db
      deletes the keys of a placement that has no running participant
  witan placement delete /placement/db --force
      also ends the participants, which first take their replicas offline
)";

constexpr std::string_view kPlacementControllerHelp = R"(Examples:
  witan placement controller /placement/db
      takes part in the election of the controller until a signal, without serving partitions
Participants also take part in the election, so this command is needed only if all of them have --no-controller.
)";

using PlacementKind = Parameter::Kind;

constexpr Parameter kPlacementName{"NAME", PlacementKind::Name, "the placement; its keys are below NAME/", {}, true};
constexpr Parameter kParticipantId{"ID", PlacementKind::Name, "the participant", {}, true};
constexpr Parameter kPlacementAll{"--all", PlacementKind::Switch, "do not cut long lists"};
constexpr Parameter kOnlyPartition{"--partition", PlacementKind::Number, "only this partition", "N"};
constexpr Parameter kPlacementTtl{"--ttl",
                                  PlacementKind::Duration,
                                  "time after which others take over if this machine fails (default 10s)",
                                  "DURATION",
                                  false,
                                  1000};

Subcommand placement_join_command() {
  return {
      .name = "join",
      .summary = "Take part in a placement, and run a program for each transition.",
      .help = kPlacementJoinHelp,
      .parameters = {kPlacementName,
                     {"--id", PlacementKind::Name, "the id of this participant; keep it across restarts", "ID", true},
                     {"--zone", PlacementKind::Name,
                      "the replicas of a partition get different zones (default: a zone of its own)", "ZONE"},
                     kPlacementTtl,
                     {"--address", PlacementKind::Name, "tells routers how to reach this participant", "ADDRESS"},
                     {"--storage", PlacementKind::Name,
                      "the identity of the data directory, for which its partitions then wait", "TEXT"},
                     {"--weight", PlacementKind::Number, "the share of the replicas and primaries (default 1)", "N",
                      false, 1},
                     {"--capacity", PlacementKind::Number, "the most replicas (default 0: no limit)", "N"},
                     {"--capacities", PlacementKind::Name, "in the dimensions of `witan placement weights`",
                      "NAME=N,NAME=N"},
                     {"--version-command", PlacementKind::Name,
                      "a shell command that prints TOKEN:SEQUENCE for the data of WITAN_PARTITION", "COMMAND"},
                     {"--tag", PlacementKind::Texts, "a tag of this participant; may be repeated", "TAG"},
                     {"--hand-over", PlacementKind::Duration,
                      "longest wait for the controller after a signal (default 10s)", "DURATION"},
                     {"--no-controller", PlacementKind::Switch, "do not take part in the election of the controller"},
                     kKeepTrying},
      .program = Subcommand::Program::Required,
      .run = join_placement,
      .exit_codes = {kNoSuchPlacement, kProgramNotExecutable, kProgramNotFound, kSecondSignal}};
}

Subcommand placement_show_command() {
  return {.name = "show",
          .summary = "Print who serves which partition.",
          .help = kPlacementShowHelp,
          .parameters = {kPlacementName,
                         kPlacementAll,
                         {"--wait", PlacementKind::Limit,
                          "first wait until the placement is settled, at most for this time", "[DURATION]"},
                         {"--ready", PlacementKind::Switch, "with --wait: also until each partition can take writes"},
                         {"--for-key", PlacementKind::Text, "only the partition of this key", "KEY"},
                         kOnlyPartition},
          .run = show_placement,
          .exit_codes = {kNoSuchPlacement, kWaitHasPassed},
          .rules = {{"--for-key", Subcommand::Rule::Excludes, "--partition",
                     "--for-key and --partition exclude each other: remove one of them"},
                    {"--ready", Subcommand::Rule::Needs, "--wait"},
                    {"--all", Subcommand::Rule::IdleWith, "--json"}}};
}

Subcommand placement_set_command() {
  return {.name = "set",
          .summary = "Change settings or preferences, or give up absent participants.",
          .help = kPlacementSetHelp,
          .parameters = with_spec_flags(
              {kPlacementName,
               {"--prefer", PlacementKind::Texts, "the participants of a partition, the primary first; may be repeated",
                "PARTITION=ID,ID"},
               {"--accept-loss", PlacementKind::Switch, "give up the absent participants now"},
               {"--accept-data-loss", PlacementKind::Name, "start partitions without the holders that they wait for",
                "PARTITION|all"},
               {"--force", PlacementKind::Switch, "accept settings that leave replicas without room, and unknown ids"}},
              false),
          .run = set_placement,
          .exit_codes = {kNoSuchPlacement}};
}

Subcommand placement_drain_command() {
  return {
      .name = "drain",
      .summary = "Take the replicas from a participant, and wait until it can stop.",
      .help = kPlacementDrainHelp,
      .parameters = {kPlacementName,
                     kParticipantId,
                     {"--restart", PlacementKind::Switch, "the participant returns within the delay, so move no data"},
                     {"--wait", PlacementKind::Duration, "longest time to wait (default: no limit)", "DURATION"}},
      .run = drain_participant,
      .exit_codes = {kNoSuchPlacement, kWaitHasPassed}};
}

// The commands of the primary of a strict placement.
std::vector<Subcommand> placement_holder_commands() {
  constexpr Parameter kPartition{"--partition", PlacementKind::Number, "the partition of the primary", "N", true};
  constexpr Parameter kToken{.name = "--fencing-token",
                             .kind = PlacementKind::Number,
                             .help = "WITAN_FENCING_TOKEN of the transition to the primary",
                             .value = "TOKEN",
                             .required = true,
                             .least = 1,
                             .most = INT64_MAX};
  constexpr Parameter kTicket{"TICKET", PlacementKind::Name, "WITAN_TICKET of the replica", {}, true};
  return {{.name = "holders",
           .summary = "As a primary, print the replicas that must get each write.",
           .help = kPlacementHoldersHelp,
           .parameters = {kPlacementName, kPartition, kToken},
           .run = list_holders,
           .exit_codes = {{"3", "there are fewer holders than --min-holders"}, kNoSuchPlacement, kNotThePrimary}},
          {.name = "admit",
           .summary = "As a primary, record that a replica has all writes.",
           .help = kPlacementAdmitHelp,
           .parameters = {kPlacementName, kTicket, kPartition, kToken},
           .run = admit_holder,
           .exit_codes = {kNoSuchPlacement, kNotThePrimary}},
          {.name = "remove-holder",
           .summary = "As a primary, record that a replica misses a write.",
           .help = kPlacementRemoveHolderHelp,
           .parameters = {kPlacementName, kParticipantId, kPartition, kToken},
           .run = remove_holder,
           .exit_codes = {kNoSuchPlacement, kNotThePrimary}}};
}

}  // namespace

CommandFamily placement_commands() {
  Subcommand create{.name = "create",
                    .summary = "Define a placement: partitions, replicas and states.",
                    .help = kPlacementCreateHelp,
                    .parameters = with_spec_flags({kPlacementName}, true),
                    .run = create_placement,
                    .rules = {{"--min-holders", Subcommand::Rule::Needs, "--strict"}}};
  Subcommand ensure{.name = "ensure",
                    .summary = "Create a placement unless it exists, whatever its settings are by now.",
                    .help = kPlacementEnsureHelp,
                    .parameters = with_spec_flags({kPlacementName}, true),
                    .run = ensure_placement,
                    .rules = {{"--min-holders", Subcommand::Rule::Needs, "--strict"}}};
  Subcommand plan{.name = "plan",
                  .summary = "Print what would move, and why.",
                  .help = kPlacementPlanHelp,
                  .parameters = with_spec_flags(
                      {kPlacementName,
                       kPlacementAll,
                       {"--without", PlacementKind::Texts, "a participant that counts as gone; may be repeated", "ID"}},
                      false),
                  .run = show_placement_plan,
                  .exit_codes = {kNoSuchPlacement},
                  .rules = {{"--all", Subcommand::Rule::IdleWith, "--json"}}};
  Subcommand enable{.name = "enable",
                    .summary = "End the drain of a participant.",
                    .help = kPlacementEnableHelp,
                    .parameters = {kPlacementName, kParticipantId},
                    .run = enable_participant,
                    .exit_codes = {kNoSuchPlacement}};
  Subcommand reset{
      .name = "reset",
      .summary = "Start replicas again that are in the error state.",
      .help = kPlacementResetHelp,
      .parameters = {kPlacementName, {"ID", PlacementKind::Name, "the participant (default: all)"}, kOnlyPartition},
      .run = reset_replicas,
      .exit_codes = {kNoSuchPlacement}};
  Subcommand remove{.name = "delete",
                    .summary = "Delete a placement.",
                    .help = kPlacementDeleteHelp,
                    .parameters = {kPlacementName, {"--force", PlacementKind::Switch, "also while participants run"}},
                    .run = delete_placement,
                    .exit_codes = {kNoSuchPlacement}};
  Subcommand controller{
      .name = "controller",
      .summary = "Run a controller that serves no partitions.",
      .help = kPlacementControllerHelp,
      .parameters = {kPlacementName,
                     kPlacementTtl,
                     {"--name", PlacementKind::Name, "the name that `show` prints (default HOST:PID)", "TEXT"},
                     kKeepTrying},
      .run = control_placement,
      .exit_codes = {kNoSuchPlacement, kSecondSignal}};
  CommandFamily family{
      .name = "placement",
      .summary = "Place partitions and their replicas on a group of programs.",
      .subcommands = {std::move(create), std::move(ensure), placement_join_command(), placement_show_command(),
                      std::move(plan), placement_set_command(), placement_drain_command(), std::move(enable),
                      std::move(reset), std::move(remove), std::move(controller)}};
  for (Subcommand& each : placement_holder_commands()) family.subcommands.push_back(std::move(each));
  family.subcommands.push_back(placement_confirm_holders_command());
  family.subcommands.push_back(placement_versions_command());
  family.subcommands.push_back(placement_weights_command());
  return family;
}

}  // namespace witan::cli
