FROM busybox:1.36
RUN mkdir -p /www && echo "the shop is open" > /www/index.html
EXPOSE 8080
# httpd needs no graceful shutdown, and as PID 1 it ignores SIGTERM.
STOPSIGNAL SIGKILL
CMD ["httpd", "-f", "-p", "8080", "-h", "/www"]
