FROM python:3.15-slim

ENV PYTHONUNBUFFERED=1
WORKDIR /app

COPY requirements.txt .
RUN pip install --no-cache-dir -r requirements.txt

COPY bookshop/ bookshop/

USER 65532
EXPOSE 8000
CMD ["uvicorn", "bookshop.main:app", "--host", "0.0.0.0", "--port", "8000", "--no-access-log"]
