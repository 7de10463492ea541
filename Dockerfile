# The lab's one image: members, load, agent and operator. Builds with the classic builder and with BuildKit.
#   make kind-up     builds it and puts it into the cluster
#   docker build -t faultlab/faultlab:VERSION --build-arg VERSION=VERSION .
ARG BASE=python:3.15-slim

# The standard library's byte code, under /bytecode as it will lie in the image. The official base has none, and under a
# read-only root every process would compile what it imports at each start. Any base's own is replaced.
FROM ${BASE} AS standard-library
ARG SOURCE_DATE_EPOCH=1704067200
ENV PYTHONDONTWRITEBYTECODE=1 PYTHONHASHSEED=0
RUN library=$(python3 -c 'import sysconfig; print(sysconfig.get_path("stdlib"))') \
 && find "$library" -name '*.pyc' -delete \
 && python3 -m compileall -q -j 0 --invalidation-mode unchecked-hash \
      -x '/(site-packages|test|idlelib|lib2to3|tkinter|turtle|pydoc_data|ensurepip)' "$library" \
 && mkdir /bytecode \
 && find "$library" -name '*.pyc' -exec cp --parents -t /bytecode {} + \
 && find /bytecode -exec touch -h -d "@${SOURCE_DATE_EPOCH}" {} +

# What the lab depends on, under /dependencies as it will lie in the image: a layer that changes with the lock alone.
FROM ${BASE} AS dependencies
# A fixed timestamp for all files, so that the same sources give the same layers (2024-01-01 00:00 UTC).
ARG SOURCE_DATE_EPOCH=1704067200
ENV PIP_DISABLE_PIP_VERSION_CHECK=1 PIP_NO_CACHE_DIR=1 PIP_NO_INPUT=1 PIP_ROOT_USER_ACTION=ignore PYTHONHASHSEED=0
WORKDIR /build
COPY requirements-build.lock ./
RUN python3 -m venv /build/backend \
 && /build/backend/bin/pip install --only-binary :all: --require-hashes -r requirements-build.lock
COPY requirements.lock ./
# The environment has no pip of its own; the base's pip fills it from outside. Wheels only: there is no compiler
# here, and a source archive would bring build tools that no lock holds. Byte code is never checked against its
# source: the root is read-only at run time, and starts are fast. Packages' tests, stubs, sources in C and what kubernetes has
# for each kind of object, 70 MB of it, are not needed; nor are Pygments' lexers, but for the two of pytest, which Locust
# imports. The lists in RECORD serve only to uninstall.
# etcd3 is pure Python but has no wheel: the locked setuptools builds it.
RUN python3 -m venv --without-pip /opt/faultlab \
 && PYTHONPATH=/build/backend/lib/python3.15/site-packages \
    python3 -m pip --python /opt/faultlab/bin/python install --only-binary :all: --no-binary etcd3 \
      --no-build-isolation --ignore-installed --require-hashes --no-compile -r requirements.lock \
 && cd /opt/faultlab/lib/python3.15/site-packages \
 && find . -type d -name tests -prune -exec rm -r {} + \
 && rm -r gevent/testing ./*.dist-info/RECORD \
 && find kubernetes -type f -name '*_test.py' -delete \
 && find pygments/lexers -type f ! -name __init__.py ! -name _mapping.py ! -name diff.py ! -name python.py -delete \
 && rm -r kubernetes/client/api kubernetes/aio/client/api \
 && find kubernetes/client/models kubernetes/aio/client/models -type f ! -name '__init__.py' -delete \
 && cd /build \
 && find /opt/faultlab/lib/ -type f \( -name '*.c' -o -name '*.h' -o -name '*.cpp' -o -name '*.hpp' \
      -o -name '*.pyx' -o -name '*.pxd' -o -name '*.pxi' -o -name '*.pyi' \) -delete \
 && /opt/faultlab/bin/python -m compileall -q -j 0 --invalidation-mode unchecked-hash /opt/faultlab/lib/ \
 && mkdir -p /dependencies/opt \
 && mv /opt/faultlab /dependencies/opt/ \
 && ln -s /dependencies/opt/faultlab /opt/faultlab \
 && find /dependencies -exec touch -h -d "@${SOURCE_DATE_EPOCH}" {} +

# The lab itself, likewise under /project.
FROM dependencies AS project
ARG SOURCE_DATE_EPOCH=1704067200
COPY pyproject.toml README.md LICENSE ./
COPY chaos chaos/
COPY charts charts/
COPY workloads workloads/
COPY operator operator/
COPY course course/
COPY docs docs/
# Command line, search and embedded world stay outside (.dockerignore), and so does the command that would need them. The
# library of scenarios and the manual come along for the lab's page.
RUN /build/backend/bin/pip wheel --no-deps --no-build-isolation --no-index --wheel-dir /build/wheels . \
 && python3 -m pip --python /opt/faultlab/bin/python install --no-deps --no-index --no-compile \
      --prefix /project/opt/faultlab /build/wheels/faultlab-*.whl \
 && rm /project/opt/faultlab/bin/faultlab /project/opt/faultlab/lib/python3.15/site-packages/*.dist-info/RECORD \
 && /opt/faultlab/bin/python -m compileall -q -s /project --invalidation-mode unchecked-hash /project \
 && find /project -exec touch -h -d "@${SOURCE_DATE_EPOCH}" {} +

FROM ${BASE}
COPY --from=standard-library /bytecode/ /
COPY --from=dependencies /dependencies/ /
COPY --from=project /project/ /
ENV PATH=/opt/faultlab/bin:/usr/local/bin:/usr/local/sbin:/usr/sbin:/usr/bin:/sbin:/bin \
    PYTHONDONTWRITEBYTECODE=1 \
    PYTHONUNBUFFERED=1 \
    USER=faultlab \
    HOME=/tmp \
    FAULTLAB_SCENARIOS=/opt/faultlab/lib/python3.15/site-packages/faultlab_cli/manifests/scenarios
# Numeric, so that Kubernetes can tell by itself that it is not root (runAsNonRoot). Nothing in /etc/passwd has that
# number, or another one that a cluster chooses: whoever asks for a name or a home (kopf does) finds them above.
USER 65532:65532
WORKDIR /tmp
ARG VERSION=0.0.0
ARG REVISION=unknown
LABEL org.opencontainers.image.title="faultlab" \
      org.opencontainers.image.description="A chaos lab for distributed systems on Kubernetes: members, load, agent and operator" \
      org.opencontainers.image.version="${VERSION}" \
      org.opencontainers.image.revision="${REVISION}" \
      org.opencontainers.image.licenses="Apache-2.0"
CMD ["faultlab-operator", "--help"]
