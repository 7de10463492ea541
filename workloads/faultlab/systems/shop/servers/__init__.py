"""PostgreSQL and RabbitMQ: the commands that members send, their drivers, and fakes for the simulator."""
