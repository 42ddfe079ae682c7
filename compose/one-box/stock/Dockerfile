FROM busybox:1.36
RUN mkdir -p /www && echo "7 crates of oranges" > /www/index.html
EXPOSE 8081
# httpd needs no graceful shutdown, and as PID 1 it ignores SIGTERM.
STOPSIGNAL SIGKILL
# A busy host can take seconds to start a command. Failures during the start period are not counted.
HEALTHCHECK --interval=2s --timeout=10s --start-period=60s --retries=2 CMD ["wget", "-Y", "off", "-q", "-O", "/dev/null", "http://127.0.0.1:8081/"]
CMD ["httpd", "-f", "-p", "8081", "-h", "/www"]
