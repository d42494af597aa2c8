// Node HOME PORT: runs a node of SolrCloud. Maven Central has Solr's server, but not its start script.
import org.apache.solr.embedded.JettySolrRunner;

public class Node {
  public static void main(String[] arguments) throws Exception {
    new JettySolrRunner(arguments[0], "/solr", Integer.parseInt(arguments[1])).start();
    System.out.println("node started");
  }
}
