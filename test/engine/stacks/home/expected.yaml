explain:
  homeassistant:
    - 'skipped: no exposed or published ports; set SERVICE_PORT to the port it listens on'
  mosquitto:
    - eclipse-mosquitto-1883 at host:1883
    - eclipse-mosquitto-9001 at host:9001
  node-exporter:
    - node-exporter at host:9100
  pihole:
    - '67/udp skipped: not published on the host; publish it with -p or -P, or set SERVICE_INTERNAL=true'
    - pihole-53 at host:53
    - pihole-53 at host:53/udp
    - pihole-80 at host:8053
  zigbee2mqtt:
    - zigbee2mqtt at host:8080
dns:
  eclipse-mosquitto-1883:
    - 'host:1883: eclipse-mosquitto:1883'
  eclipse-mosquitto-9001:
    - 'host:9001: eclipse-mosquitto:9001'
  node-exporter:
    - 'host:9100: node-exporter:9100'
  pihole-53:
    - 'host:53: pihole:53'
  pihole-80:
    - 'host:8053: pihole:80'
  zigbee2mqtt:
    - 'host:8080: zigbee2mqtt:8080'
