"""Small applications in Django and in Rails, whose own tools write and run the migrations of one table of prices.

Both classes have the same methods. Each method that changes the table only writes a migration, and `migrate` runs it.
"""
import os
import shutil

from kit.commands import execute
from kit.files import directory_in, read_text, write_file, write_files
from kit.harness import Skipped, check
from kit.outbox import PROGRAMS, without_network

DJANGO_FILES = {"shop/__init__.py": "", "shop/migrations/__init__.py": "", "settings.py": """
SECRET_KEY = "test"
INSTALLED_APPS = ["shop"]
DEFAULT_AUTO_FIELD = "django.db.models.BigAutoField"
DATABASES = {"default": {"ENGINE": "django.db.backends.postgresql", "NAME": "shop"}}
"""}
DJANGO_FIELDS = {"string": "models.TextField(null=True, default='none')", "integer": "models.IntegerField(null=True)"}
# What `rails new` writes, without the parts that serve pages, and without Bundler.
RAILS_FILES = {
    "bin/rails": 'APP_PATH = File.expand_path("../config/application", __dir__)\nrequire "rails/commands"\n',
    "Rakefile": 'require_relative "config/application"\nRails.application.load_tasks\n',
    "config/environment.rb": 'require_relative "application"\nRails.application.initialize!\n',
    "config/database.yml": "development: {adapter: postgresql, database: shop}\n"
                           "test: {adapter: postgresql, database: test_shop}\n",
    "config/application.rb": """require "rails"
require "active_record/railtie"

module Shop
  class Application < Rails::Application
    config.load_defaults Rails::VERSION::STRING.to_f
    config.root = File.expand_path("..", __dir__)
    config.eager_load = false
  end
end
"""}


class Application:
    """It connects to the database `shop` as the role `owner`."""

    def __init__(self, sandbox, shop, program, files):
        if not shutil.which(program[0]):
            raise Skipped("this needs " + program[0])
        self.argv = without_network() + program
        self.dir = write_files(directory_in(sandbox, "application"), files)
        self.env = dict(os.environ, PGHOST=shop.dir, PGUSER="owner", PATH=PROGRAMS + ":" + os.environ["PATH"],
                        PYTHONPATH=".", PYTHONDONTWRITEBYTECODE="1", DJANGO_SETTINGS_MODULE="settings")

    def run(self, *words, answers=""):
        return execute(*self.argv, *words, cwd=self.dir, env=self.env, input=answers, code=0).stdout

    def newest_migration(self):
        return max(self.dir.glob(self.MIGRATIONS))

    def edit(self, path, old, new):
        text = read_text(self.dir, path)
        check(old in text, "%s lacks %r: %s" % (path, old, text))
        write_file(self.dir / path, text.replace(old, new, 1))


class Django(Application):
    TABLE, MIGRATIONS = "shop_price", "shop/migrations/0*.py"

    def __init__(self, sandbox, shop):
        super().__init__(sandbox, shop, ["/usr/bin/django-admin"], DJANGO_FILES)
        self.fields = {}

    def make_migration(self, operation):
        write_file(self.dir / "shop/models.py", "from django.db import models\nclass Price(models.Model):\n" + "".join(
            "    %s = %s\n" % (name, DJANGO_FIELDS[kind]) for name, kind in self.fields.items()))
        self.run("makemigrations", answers="y\n")  # it asks whether a field was renamed
        check(operation in read_text(self.newest_migration()), "the migration has no " + operation)

    def create(self, **fields):
        self.fields = fields
        self.make_migration("CreateModel")

    def add(self, name, kind):
        self.fields[name] = kind
        self.make_migration("AddField")

    def rename(self, old, new):
        self.fields[new] = self.fields.pop(old)
        self.make_migration("RenameField")

    def retype(self, name, _old, new):
        self.fields[name] = new
        self.make_migration("AlterField")

    def drop(self, name, _kind):
        del self.fields[name]
        self.make_migration("RemoveField")

    def sql(self, _name, text):
        self.run("makemigrations", "shop", "--empty")
        self.edit(self.newest_migration(), "operations = [", "operations = [migrations.RunSQL(%r)" % text)

    def migrate(self):
        self.run("migrate")

    def roll_back(self):
        applied = self.run("showmigrations").count("[X]")
        self.run("migrate", "shop", "%04d" % (applied - 1))


class Rails(Application):
    """For a rename or a new type, the generator writes an empty migration, which the developer fills in."""
    TABLE, MIGRATIONS = "prices", "db/migrate/*.rb"

    def __init__(self, sandbox, shop):
        super().__init__(sandbox, shop, ["/usr/bin/rails"], RAILS_FILES)

    def fill_in(self, name, *lines):
        self.run("generate", "migration", name)
        self.edit(self.newest_migration(), "def change\n", "def change\n%s\n" % "\n".join(lines))

    def create(self, **fields):
        self.run("generate", "model", "Price", *map(":".join, fields.items()), "--no-timestamps")

    def add(self, name, kind):
        self.run("generate", "migration", "add_%s_to_prices" % name, name + ":" + kind)

    def rename(self, old, new):
        self.fill_in("rename_" + old, "rename_column :prices, :%s, :%s" % (old, new))

    def retype(self, name, old, new):
        change = "change_column :prices, :%s, :%%s, cast_as: :%%s" % name
        self.fill_in("retype_" + name, "reversible do |direction|", "direction.up { %s }" % (change % (new, new)),
                     "direction.down { %s }" % (change % (old, old)), "end")

    def drop(self, name, kind):
        self.run("generate", "migration", "remove_%s_from_prices" % name, name + ":" + kind)

    def sql(self, name, text):
        self.fill_in(name, "execute <<'END_OF_SQL'", text, "END_OF_SQL")

    def migrate(self):
        self.run("db:migrate")

    def roll_back(self):
        self.run("db:rollback")
