<?php
// A front for PostgreSQL: POST adds a row, and GET returns the words of all rows.
$db = @pg_connect('host=/tmp dbname=postgres') or http_response_code(503) && exit;
$result = match (true) {
    $_SERVER['REQUEST_METHOD'] === 'POST' => pg_query_params($db, 'INSERT INTO notes (word) VALUES ($1)', [file_get_contents('php://input')]),
    $_SERVER['REQUEST_URI'] === '/words' => pg_query($db, 'SELECT word FROM notes WHERE word IS NOT NULL'),
    default => pg_query($db, 'SELECT 1'),
} or http_response_code(503) && exit;
echo pg_num_fields($result) ? implode(' ', pg_fetch_all_columns($result)) : '';
