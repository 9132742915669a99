FROM python:3.15-slim
RUN python3 -m pip install antithesis==0.4.0
COPY tests /opt/antithesis/test/v1/main
RUN python3 -m antithesis.catalog /opt/antithesis/test/v1/main -o /catalog.json
ENV ANTITHESIS_ASSERTION_CATALOG=/catalog.json
CMD python3 -c 'from antithesis.lifecycle import setup_complete; setup_complete({})' && sleep infinity
