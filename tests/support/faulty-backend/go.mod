module faulty-backend

go 1.27.0
