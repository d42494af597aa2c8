<!-- Solr's server, and the class of its test framework that starts Jetty.
     Maven rejects the POM of solr-core 10.0.0, because that POM omits the versions of Jackson. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>witan</groupId>
    <artifactId>parent</artifactId>
    <version>1</version>
    <relativePath>../../support/foreign</relativePath>
  </parent>
  <artifactId>solr-program</artifactId>
  <dependencies>
    <dependency>
      <groupId>org.apache.solr</groupId>
      <artifactId>solr-test-framework</artifactId>
      <version>9.10.1</version>
    </dependency>
  </dependencies>
</project>
