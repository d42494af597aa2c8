// The driver of Apache Helix for `./dev bench placement`. bench/_placement.py describes its commands.
//
//   java HelixLoad ZOOKEEPER PARTITIONS REPLICAS PARTICIPANTS
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.apache.helix.HelixAdmin;
import org.apache.helix.HelixManager;
import org.apache.helix.InstanceType;
import org.apache.helix.NotificationContext;
import org.apache.helix.controller.rebalancer.DelayedAutoRebalancer;
import org.apache.helix.controller.rebalancer.strategy.AutoRebalanceStrategy;
import org.apache.helix.controller.rebalancer.strategy.CrushEdRebalanceStrategy;
import org.apache.helix.controller.rebalancer.waged.WagedRebalancer;
import org.apache.helix.manager.zk.ZKHelixAdmin;
import org.apache.helix.manager.zk.ZKHelixManager;
import org.apache.helix.model.ClusterConfig;
import org.apache.helix.model.ClusterConfig.GlobalRebalancePreferenceKey;
import org.apache.helix.model.IdealState;
import org.apache.helix.model.InstanceConfig;
import org.apache.helix.model.LeaderStandbySMD;
import org.apache.helix.model.Message;
import org.apache.helix.model.ResourceConfig;
import org.apache.helix.participant.statemachine.StateModel;
import org.apache.helix.participant.statemachine.StateModelFactory;
import org.apache.helix.participant.statemachine.StateModelInfo;
import org.apache.helix.participant.statemachine.Transition;
import org.apache.helix.zookeeper.impl.client.ZkClient;
import org.apache.helix.zookeeper.zkclient.ZkConnection;

public final class HelixLoad {
  private static final String RESOURCE = "db";
  private static final String MODEL = LeaderStandbySMD.name;
  private static final List<String> RANKS = List.of("OFFLINE", "STANDBY", "LEADER");
  private static final Map<String, Class<?>> STRATEGIES =
      Map.of("CrushEd", CrushEdRebalanceStrategy.class, "Auto", AutoRebalanceStrategy.class);

  private final String zookeeper;
  private final int partitions;
  private final int replicas;
  private final int count;
  private final HelixAdmin admin;
  private final List<long[]> events = new ArrayList<>();
  private final List<Participant> participants = new ArrayList<>();
  private final ExecutorService threads = Executors.newCachedThreadPool();
  private int rounds;
  private String cluster;
  private IdealState resource;
  private HelixManager controller;

  /** A replica whose transitions only record their time. */
  @StateModelInfo(initialState = "OFFLINE", states = {"LEADER", "STANDBY", "OFFLINE"})
  public final class Replica extends StateModel {
    private final int participant;
    private final int partition;

    Replica(int participant, int partition) {
      this.participant = participant;
      this.partition = partition;
    }

    @Transition(from = "*", to = "*")
    public void change(Message message, NotificationContext context) {
      int rank = RANKS.indexOf(message.getToState());
      if (rank < 0) return;  // DROPPED follows OFFLINE
      synchronized (events) {
        events.add(new long[] {System.nanoTime(), participant, partition, rank});
      }
    }
  }

  private final class Participant extends ZKHelixManager {
    Participant(int number) {
      super(cluster, idOf(number), InstanceType.PARTICIPANT, zookeeper);
      getStateMachineEngine().registerStateModelFactory(MODEL, new StateModelFactory<Replica>() {
        @Override
        public Replica createNewStateModel(String resourceName, String partition) {
          return new Replica(number, Integer.parseInt(partition.substring(RESOURCE.length() + 1)));
        }
      });
    }

    /** Closes the session below Helix, so that the participant neither hands over nor joins again. */
    void endSession() throws InterruptedException {
      ((ZkConnection) ((ZkClient) _zkclient).getConnection()).getZookeeper().close();
      _zkclient.close();
    }
  }

  private HelixLoad(String[] words) {
    zookeeper = words[0];
    partitions = Integer.parseInt(words[1]);
    replicas = Integer.parseInt(words[2]);
    count = Integer.parseInt(words[3]);
    admin = new ZKHelixAdmin.Builder().setZkAddress(zookeeper).build();
  }

  private static String idOf(int number) {
    return "node" + number + "_1";  // Helix expects host_port
  }

  private IdealState resourceFor(String strategy, boolean batched) {
    IdealState state = new IdealState(RESOURCE);
    state.setRebalanceMode(IdealState.RebalanceMode.FULL_AUTO);
    state.setStateModelDefRef(MODEL);
    state.setNumPartitions(partitions);
    state.setReplicas(Integer.toString(replicas));
    for (int partition = 0; partition < partitions; partition++) {
      state.setPreferenceList(RESOURCE + "_" + partition, new ArrayList<>());
    }
    state.setBatchMessageMode(batched);
    if (strategy.equals("WAGED")) {
      state.setRebalancerClassName(WagedRebalancer.class.getName());
    } else {
      state.setRebalancerClassName(DelayedAutoRebalancer.class.getName());
      state.setRebalanceStrategy(STRATEGIES.get(strategy).getName());
    }
    return state;
  }

  private void prepare(String strategy, boolean batched, int evenness) throws Exception {
    cluster = "round" + ++rounds;
    resource = resourceFor(strategy, batched);
    admin.addCluster(cluster);
    admin.addStateModelDef(cluster, MODEL, LeaderStandbySMD.build());
    controller = new ZKHelixManager(cluster, "controller", InstanceType.CONTROLLER, zookeeper);
    controller.connect();
    ClusterConfig config = controller.getConfigAccessor().getClusterConfig(cluster);
    config.setDelayRebalaceEnabled(false);
    if (strategy.equals("WAGED")) {
      // Without a capacity, WAGED gives a newcomer nothing. Twice the mean load leaves room for a loss.
      config.setInstanceCapacityKeys(List.of("replicas"));
      config.setDefaultPartitionWeightMap(Map.of("replicas", 1));
      config.setDefaultInstanceCapacityMap(Map.of("replicas", 2 * partitions * replicas / count + 1));
      // With the default preference of 1 to 1, the spread after a join is several times as large.
      config.setGlobalRebalancePreference(
          Map.of(GlobalRebalancePreferenceKey.EVENNESS, evenness, GlobalRebalancePreferenceKey.LESS_MOVEMENT, 1));
    }
    controller.getConfigAccessor().setClusterConfig(cluster, config);
    join(count);
  }

  private void weigh(int[] numbers) throws Exception {
    ClusterConfig config = controller.getConfigAccessor().getClusterConfig(cluster);
    Map<String, Integer> capacities = Map.of("cpu", numbers[0], "disk", numbers[1]);
    Map<String, Integer> defaults = Map.of("cpu", 1, "disk", 1);
    if (!capacities.equals(config.getDefaultInstanceCapacityMap())) {
      config.setInstanceCapacityKeys(List.of("cpu", "disk"));
      config.setDefaultPartitionWeightMap(defaults);
      config.setDefaultInstanceCapacityMap(capacities);
      controller.getConfigAccessor().setClusterConfig(cluster, config);
    }
    Map<String, Map<String, Integer>> weights = new HashMap<>(Map.of(ResourceConfig.DEFAULT_PARTITION_KEY, defaults));
    for (int i = 0; i < partitions; i++) {
      weights.put(RESOURCE + "_" + i, Map.of("cpu", numbers[2 * i + 2], "disk", numbers[2 * i + 3]));
    }
    ResourceConfig weighed = new ResourceConfig(RESOURCE);
    weighed.setPartitionCapacityMap(weights);
    controller.getConfigAccessor().setResourceConfig(cluster, RESOURCE, weighed);
  }

  /** Helix takes many round trips to connect, so the participants connect side by side. */
  private void join(int newcomers) throws Exception {
    List<Callable<Participant>> joins = new ArrayList<>();
    for (int i = 0; i < newcomers; i++) {
      int number = participants.size() + i;
      joins.add(() -> {
        Participant participant = new Participant(number);
        synchronized (admin) {  // addInstance fails on an instance that another call has half created
          admin.addInstance(cluster, new InstanceConfig(participant.getInstanceName()));
        }
        participant.connect();
        return participant;
      });
    }
    for (Future<Participant> joined : threads.invokeAll(joins)) participants.add(joined.get());
  }

  private void finish() throws Exception {
    controller.disconnect();
    for (Future<?> left : participants.stream().map(each -> threads.submit(each::disconnect)).toList()) left.get();
    participants.clear();
    admin.dropCluster(cluster);
  }

  private String answer(String[] command) throws Exception {
    long begun = System.nanoTime();
    switch (command[0]) {
      case "prepare" ->
          prepare(command[1], List.of(command).contains("batched"), List.of(command).contains("default") ? 1 : 10);
      case "start" -> admin.addResource(cluster, RESOURCE, resource);
      case "lose" -> participants.get(Integer.parseInt(command[1])).endSession();
      case "weigh" -> weigh(Arrays.stream(command).skip(1).mapToInt(Integer::parseInt).toArray());
      case "join" -> join(1);
      case "finish" -> finish();
      case "events" -> {
        synchronized (events) {
          String text = Arrays.deepToString(events.toArray());
          events.clear();
          return text;
        }
      }
      default -> throw new IllegalArgumentException("there is no command " + command[0]);
    }
    return Long.toString(begun);
  }

  public static void main(String[] words) {
    int status = 0;
    try {
      HelixLoad load = new HelixLoad(words);
      BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
      for (String line; (line = input.readLine()) != null; ) System.out.println(load.answer(line.split(" ")));
    } catch (Exception problem) {
      problem.printStackTrace();
      status = 1;
    }
    System.exit(status);  // threads of Helix would keep the process alive
  }
}
