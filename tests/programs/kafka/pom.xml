<!-- The broker, and the libraries of Topics.java. 3.9 is the last series of Kafka that uses ZooKeeper. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>witan</groupId>
    <artifactId>parent</artifactId>
    <version>1</version>
    <relativePath>../../support/foreign</relativePath>
  </parent>
  <artifactId>kafka-topics</artifactId>
  <dependencies>
    <!-- The first entry decides the version of slf4j-api. -->
    <dependency>
      <groupId>org.slf4j</groupId>
      <artifactId>slf4j-simple</artifactId>
      <version>2.0.20</version>
    </dependency>
    <dependency>
      <groupId>org.apache.kafka</groupId>
      <artifactId>kafka_2.13</artifactId>
      <version>3.9.2</version>
    </dependency>
  </dependencies>
</project>
