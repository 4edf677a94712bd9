CREATE NAMESPACE shop;
CREATE TABLE shop.all_types (id BIGINT PRIMARY KEY, a SMALLINT NOT NULL, b INT, c FLOAT, d DOUBLE, price DECIMAL(10,2), "is done" BOOLEAN, at TIMESTAMP, tz TIMESTAMPTZ,
  day DATE, clock TIME, doc JSON, docb JSONB NOT NULL, raw BYTES, near EMBEDDING(3), file FILE, uuid UUID, short VARCHAR(9), "Größe" CHAR(2));
CREATE USER TABLE shop."all-types" ("2nd" TEXT);
CREATE STREAM TABLE shop.typing (room TEXT PRIMARY KEY) TTL 30;
CREATE SHARED TABLE shop."Zoo" (id INT PRIMARY KEY);
CREATE SHARED TABLE shop._kalam_migrations (id TEXT PRIMARY KEY);
CREATE TYPE shop.state AS ENUM ('new', 'in "stock"', 'sold');
CREATE TYPE shop.typing_ AS ENUM ();
CREATE TABLE shop.lists (id INT PRIMARY KEY, state shop.state NOT NULL, was shop.state[], none shop.typing_, tags VARCHAR(9)[] NOT NULL, n INT[], docs JSONB[], raw BYTES[]);
