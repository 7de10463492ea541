FROM python:3.11-slim
ENV PYTHONUNBUFFERED=1
WORKDIR /app
COPY requirements.txt .
RUN pip install --no-cache-dir -r requirements.txt
COPY *.py ./
USER 65532
CMD ["uvicorn", "main:app", "--host", "0.0.0.0", "--port", "8000"]
